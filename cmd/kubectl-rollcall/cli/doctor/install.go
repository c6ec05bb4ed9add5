package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/rbac"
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

// image looks whether the image can be pulled, by all accounts.
func (x *examination) image(ctx context.Context) {
	const check = "image pulls"
	ns := x.d.Clients.Namespace
	fix := remedy.New("load the image onto the Kubernetes nodes or push it to a registry; if the registry requires credentials: %s && %s",
		x.kubectl("create secret docker-registry registry --docker-server=... --docker-username=... --docker-password=..."),
		x.kubectl(`patch serviceaccount %s -p '{"imagePullSecrets":[{"name":"registry"}]}'`, strings.Join(rbac.Accounts, " ")))
	pods, err := x.d.Clients.Kube.CoreV1().Pods(ns).List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Pending"})
	if err != nil {
		x.note(check, Unknown, "cannot list pods: %v", err)
		return
	}
	var problems []string
	for _, p := range pods.Items {
		if !slices.Contains(rbac.Accounts, p.Spec.ServiceAccountName) {
			continue // not Rollcall's
		}
		for _, s := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			if w := s.State.Waiting; w != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"}, w.Reason) {
				problems = append(problems, fmt.Sprintf("pod %s cannot pull %s: %s", p.Name, s.Image, w.Message))
				break
			}
		}
	}
	secrets := map[string]string{} // of each account that is there
	for _, name := range rbac.Accounts {
		a, err := x.d.Clients.Kube.CoreV1().ServiceAccounts(ns).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			continue
		}
		var names []string
		for _, s := range a.ImagePullSecrets {
			names = append(names, s.Name)
			if _, err := x.d.Clients.Kube.CoreV1().Secrets(ns).Get(ctx, s.Name, metav1.GetOptions{}); apierrors.IsNotFound(err) {
				problems = append(problems, fmt.Sprintf("ServiceAccount %s references the pull secret %s, which does not exist", name, s.Name))
			}
		}
		secrets[name] = strings.Join(names, ", ")
	}
	// OpenShift gives each account a secret of its own for the cluster's registry.
	for name, has := range secrets {
		if has == "" && slices.ContainsFunc(rbac.Accounts, func(other string) bool { return secrets[other] != "" }) {
			problems = append(problems, fmt.Sprintf("ServiceAccount %s has no pull secret, unlike the others", name))
		}
	}
	slices.Sort(problems)
	x.addProblems(check, "no pod is waiting for an image", fix, problems)
}
