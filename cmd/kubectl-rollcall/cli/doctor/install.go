package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// volumes looks whether the validators' claims get a volume where none is named.
func (x *examination) volumes(ctx context.Context) {
	const check = "volumes"
	classes, err := x.clientsOf(0).Kube.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return // cluster-wide: few may look, and a claim that waits shows as a pod that does
	}
	var names []string
	for _, c := range classes.Items {
		if c.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" {
			x.note(check, OK, "StorageClass %s is the default", c.Name)
			return
		}
		names = append(names, c.Name)
	}
	open := "a claim without storageClassName"
	result := Absent
	if x.n != nil {
		set := x.set(ctx)
		if set == nil {
			return
		}
		without := slices.IndexFunc(set.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool { return c.Spec.StorageClassName == nil })
		if len(set.Spec.VolumeClaimTemplates) == 0 {
			return
		}
		if without < 0 {
			x.note(check, OK, "the claims of StatefulSet %s specify a StorageClass", set.Name)
			return
		}
		open, result = fmt.Sprintf("the claim %s of StatefulSet %s", set.Spec.VolumeClaimTemplates[without].Name, set.Name), Failed
	}
	there := "the cluster has no StorageClass"
	do := remedy.New("install a storage driver, and check it with %s", remedy.Kubectl("get storageclass"))
	if len(names) > 0 {
		there = "StorageClasses: " + strings.Join(names, ", ")
		do = remedy.New("%s, or set storageClassName in volumeClaimTemplates", remedy.Kubectl("annotate storageclass %s storageclass.kubernetes.io/is-default-class=true", names[0]))
	}
	x.add(check, result, do, "no StorageClass is the default, so %s stays Pending; %s", open, there)
}
