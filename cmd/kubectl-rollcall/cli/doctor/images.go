package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// pullSecrets has the names of the pull secrets of each ServiceAccount that exists and can be read.
type pullSecrets map[string][]corev1.LocalObjectReference

// image reports the pods of Rollcall and of the network that wait for an image, and pull secrets that are missing.
func (x *examination) image(ctx context.Context) {
	const check = "image pulls"
	pods, err := x.d.Clients.Kube.CoreV1().Pods(x.d.Clients.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Pending"})
	if err != nil {
		x.note(check, Unknown, "cannot list pods: %v", err)
		return
	}
	waiting := slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return workload.FailedPull(&p) == "" || !x.concerns(&p) })
	accounts := x.pullSecrets(ctx, waiting)
	problems, missing := x.missingPullSecrets(ctx, accounts, waiting)
	for i := range waiting {
		problems = append(problems, describePull(&waiting[i]))
	}
	var fixes []remedy.Advice
	for _, name := range missing {
		fixes = append(fixes, x.createPullSecret(name))
	}
	if lacking, secret := accounts.unlikeOthers(); len(lacking) > 0 {
		for _, name := range lacking {
			problems = append(problems, fmt.Sprintf("ServiceAccount %s has no pull secret, unlike the others", name))
		}
		fixes = append(fixes, x.patchAccounts(lacking, secret))
	}
	slices.Sort(problems)
	x.addProblems(check, "no pod is waiting for an image", remedy.Join("; ", append(fixes, x.fixPulls(accounts, waiting)...)...), problems)
}

// concerns reports whether a pod is one of Rollcall's, of the genesis Job, or a node of the network.
func (x *examination) concerns(p *corev1.Pod) bool {
	if slices.Contains(rbac.Accounts, p.Spec.ServiceAccountName) || x.n != nil && p.Labels["rollcall.dev/network"] == x.n.Name {
		return true
	}
	return x.units != nil && slices.ContainsFunc(slices.Collect(maps.Values(x.units.Pods())), func(node *corev1.Pod) bool { return node.UID == p.UID })
}

func describePull(p *corev1.Pod) string {
	statuses := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	c := statuses[slices.IndexFunc(statuses, workload.WaitsForImage)]
	return fmt.Sprintf("pod %s (ServiceAccount %s) cannot pull %s: %s", p.Name, p.Spec.ServiceAccountName, c.Image, c.State.Waiting.Message)
}

// pullSecrets reads Rollcall's accounts, and those of some pods.
func (x *examination) pullSecrets(ctx context.Context, pods []corev1.Pod) pullSecrets {
	names := slices.Clone(rbac.Accounts)
	for _, p := range pods {
		names = append(names, p.Spec.ServiceAccountName)
	}
	all := pullSecrets{}
	for _, name := range distinct(names) {
		if a, err := x.d.Clients.Kube.CoreV1().ServiceAccounts(x.d.Clients.Namespace).Get(ctx, name, metav1.GetOptions{}); err == nil {
			all[name] = a.ImagePullSecrets
		}
	}
	return all
}

// unlikeOthers returns Rollcall's accounts that have no pull secret, if another has one, and the name of that secret.
// The names may differ, because OpenShift gives each account a secret of its own.
func (all pullSecrets) unlikeOthers() (lacking []string, secret string) {
	for _, name := range rbac.Accounts {
		if secrets, exists := all[name]; len(secrets) > 0 {
			secret = cmp.Or(secret, secrets[0].Name)
		} else if exists {
			lacking = append(lacking, name)
		}
	}
	if secret == "" {
		return nil, ""
	}
	return lacking, secret
}

// missingPullSecrets returns the references to pull secrets that do not exist, and the names of those.
func (x *examination) missingPullSecrets(ctx context.Context, accounts pullSecrets, pods []corev1.Pod) (problems, names []string) {
	references := map[string][]corev1.LocalObjectReference{}
	for name, secrets := range accounts {
		references["ServiceAccount "+name] = secrets
	}
	for _, p := range pods {
		references["pod "+p.Name] = p.Spec.ImagePullSecrets
	}
	for holder, secrets := range references {
		for _, s := range secrets {
			if _, err := x.d.Clients.Kube.CoreV1().Secrets(x.d.Clients.Namespace).Get(ctx, s.Name, metav1.GetOptions{}); apierrors.IsNotFound(err) {
				problems = append(problems, fmt.Sprintf("%s references the pull secret %s, which does not exist", holder, s.Name))
				names = append(names, s.Name)
			}
		}
	}
	return problems, distinct(names)
}

// fixPulls returns the remedies for pods that wait for an image.
func (x *examination) fixPulls(accounts pullSecrets, waiting []corev1.Pod) (fixes []remedy.Advice) {
	var registries, withoutSecret, recreate []string
	byDigest := false
	for _, p := range waiting {
		image := workload.FailedPull(&p)
		registries = append(registries, workload.Registry(image))
		byDigest = byDigest || strings.Contains(image, "@") && strings.Contains(describePull(&p), "not found")
		if len(p.Spec.ImagePullSecrets) > 0 { // the pod then ignores those of its account
			continue
		}
		if len(accounts[p.Spec.ServiceAccountName]) == 0 {
			withoutSecret = append(withoutSecret, p.Spec.ServiceAccountName)
		}
		if workload.Started(&p).IsZero() { // a node may sign while its sidecar waits
			recreate = append(recreate, p.Name)
		}
	}
	if len(waiting) > 0 {
		fixes = append(fixes, remedy.New("make sure that registry %s responds, has the image and accepts the pull secret, or load the image onto the Kubernetes nodes",
			strings.Join(distinct(registries), " and ")))
	}
	if byDigest {
		fixes = append(fixes, remedy.Text("a copy may have changed the image's digest, so copy it with skopeo copy --all --preserve-digests"))
	}
	if len(withoutSecret) > 0 {
		fixes = append(fixes, remedy.New("if the registry requires credentials: %s && %s", x.createPullSecret("registry"), x.patchAccounts(distinct(withoutSecret), "registry")))
	}
	if len(recreate) > 0 {
		fixes = append(fixes, remedy.New("only a new pod gets the pull secrets of its ServiceAccount: %s", x.kubectl("delete pod %s", strings.Join(recreate, " "))))
	}
	return fixes
}

func (x *examination) createPullSecret(name string) remedy.Advice {
	return x.kubectl("create secret docker-registry %s --docker-server=... --docker-username=... --docker-password=...", name)
}

func (x *examination) patchAccounts(accounts []string, secret string) remedy.Advice {
	return x.kubectl(`patch serviceaccount %s -p '{"imagePullSecrets":[{"name":"%s"}]}'`, strings.Join(accounts, " "), secret)
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
