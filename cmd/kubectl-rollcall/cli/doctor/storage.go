package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkStorageClass checks that the validators' claims can be provisioned: they name a StorageClass, or the cluster
// has a default.
func (e *examination) checkStorageClass(ctx context.Context) {
	const check = diag.StorageClass
	classes, err := e.clientsOf(0).Kube.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return // few users may list StorageClasses, and a pending claim also shows up as a pending pod
	}
	var names []string
	for _, c := range classes.Items {
		if c.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" {
			e.report(check, diag.OK, "StorageClass %s is the default", c.Name)
			return
		}
		names = append(names, c.Name)
	}
	pendingClaim := "a claim without storageClassName"
	result := diag.Absent
	if e.network != nil {
		set := e.sharedStatefulSet(ctx)
		if set == nil {
			return
		}
		withoutClass := slices.IndexFunc(set.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool {
			return c.Spec.StorageClassName == nil
		})
		if len(set.Spec.VolumeClaimTemplates) == 0 {
			return
		}
		if withoutClass < 0 {
			e.report(check, diag.OK, "the claims of StatefulSet %s specify a StorageClass", set.Name)
			return
		}
		pendingClaim = fmt.Sprintf("the claim %s of StatefulSet %s", set.Spec.VolumeClaimTemplates[withoutClass].Name, set.Name)
		result = diag.Failed
	}
	available := "the cluster has no StorageClass"
	fix := remedy.New("install a storage driver, and check it with %s", remedy.Kubectl("get storageclass"))
	if len(names) > 0 {
		available = "StorageClasses: " + strings.Join(names, ", ")
		fix = remedy.New("%s, or set storageClassName in volumeClaimTemplates",
			remedy.Kubectl("annotate storageclass %s storageclass.kubernetes.io/is-default-class=true", names[0]))
	}
	e.reportWithFix(check, result, fix, "no StorageClass is the default, so %s stays Pending; %s", pendingClaim, available)
}
