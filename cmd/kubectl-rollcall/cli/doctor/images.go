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

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// pullSecrets maps the name of each readable ServiceAccount to its image pull secrets.
type pullSecrets map[string][]corev1.LocalObjectReference

// checkImagePulls reports the pods of Rollcall and of the network that cannot pull an image, and the pull secrets that are missing.
func (e *examination) checkImagePulls(ctx context.Context) {
	const check = diag.ImagePulls
	pods, err := e.session.Clients.Kube.CoreV1().Pods(e.session.Clients.Namespace).
		List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Pending"})
	if err != nil {
		e.report(check, diag.Unknown, "cannot list pods: %v", err)
		return
	}
	waiting := slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return workload.UnpullableImage(&p) == "" || !e.isRelevantPod(&p) })
	accounts := e.readPullSecrets(ctx, waiting)
	problems, missing := e.missingPullSecrets(ctx, accounts, waiting)
	for i := range waiting {
		problems = append(problems, describePull(&waiting[i]))
	}
	var fixes []remedy.Advice
	for _, name := range missing {
		fixes = append(fixes, e.createPullSecretCommand(name))
	}
	if lacking, secret := accounts.accountsWithoutSecret(); len(lacking) > 0 {
		for _, name := range lacking {
			problems = append(problems, fmt.Sprintf("ServiceAccount %s has no pull secret, unlike the others", name))
		}
		fixes = append(fixes, e.patchAccountsCommand(lacking, secret))
	}
	slices.Sort(problems)
	e.reportProblems(check, "no pod is waiting for an image", remedy.Join("; ", append(fixes, e.adviceForImagePulls(accounts, waiting)...)...), problems)
}

// isRelevantPod reports whether a pod belongs to Rollcall, to the genesis Job, or to a node of the network.
func (e *examination) isRelevantPod(p *corev1.Pod) bool {
	if slices.Contains(rbac.ServiceAccounts, p.Spec.ServiceAccountName) || e.network != nil && p.Labels["rollcall.dev/network"] == e.network.Name {
		return true
	}
	return e.workloads != nil && slices.ContainsFunc(slices.Collect(maps.Values(e.workloads.Pods())), func(node *corev1.Pod) bool {
		return node.UID == p.UID
	})
}

func describePull(p *corev1.Pod) string {
	statuses := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	c := statuses[slices.IndexFunc(statuses, workload.WaitsForImage)]
	return fmt.Sprintf("pod %s (ServiceAccount %s) cannot pull %s: %s", p.Name, p.Spec.ServiceAccountName, c.Image, c.State.Waiting.Message)
}

// readPullSecrets reads the pull secrets of Rollcall's ServiceAccounts, and of the given pods' ServiceAccounts.
func (e *examination) readPullSecrets(ctx context.Context, pods []corev1.Pod) pullSecrets {
	names := slices.Clone(rbac.ServiceAccounts)
	for _, p := range pods {
		names = append(names, p.Spec.ServiceAccountName)
	}
	all := pullSecrets{}
	for _, name := range distinct(names) {
		a, err := e.session.Clients.Kube.CoreV1().ServiceAccounts(e.session.Clients.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			all[name] = a.ImagePullSecrets
		}
	}
	return all
}

// accountsWithoutSecret returns Rollcall's ServiceAccounts that lack a pull secret although another of them has one, and the name of that
// secret. Any pull secret is accepted, whatever its name, because OpenShift gives each ServiceAccount its own secret.
func (s pullSecrets) accountsWithoutSecret() (lacking []string, secret string) {
	for _, name := range rbac.ServiceAccounts {
		if secrets, exists := s[name]; len(secrets) > 0 {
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

// missingPullSecrets describes each reference to a pull secret that does not exist, and returns those secrets'
// names.
func (e *examination) missingPullSecrets(ctx context.Context, accounts pullSecrets, pods []corev1.Pod) (problems, names []string) {
	references := map[string][]corev1.LocalObjectReference{}
	for name, secrets := range accounts {
		references["ServiceAccount "+name] = secrets
	}
	for _, p := range pods {
		references["pod "+p.Name] = p.Spec.ImagePullSecrets
	}
	for referrer, secrets := range references {
		for _, s := range secrets {
			_, err := e.session.Clients.Kube.CoreV1().Secrets(e.session.Clients.Namespace).Get(ctx, s.Name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				problems = append(problems, fmt.Sprintf("%s references the pull secret %s, which does not exist", referrer, s.Name))
				names = append(names, s.Name)
			}
		}
	}
	return problems, distinct(names)
}

// adviceForImagePulls returns the advice for pods that wait for an image.
func (e *examination) adviceForImagePulls(accounts pullSecrets, waiting []corev1.Pod) (fixes []remedy.Advice) {
	var registries, accountsWithoutSecret, podsToRecreate []string
	digestNotFound := false
	for _, p := range waiting {
		image := workload.UnpullableImage(&p)
		registries = append(registries, workload.Registry(image))
		digestNotFound = digestNotFound || strings.Contains(image, "@") && strings.Contains(describePull(&p), "not found")
		if len(p.Spec.ImagePullSecrets) > 0 { // the pod then ignores the pull secrets of its ServiceAccount
			continue
		}
		if len(accounts[p.Spec.ServiceAccountName]) == 0 {
			accountsWithoutSecret = append(accountsWithoutSecret, p.Spec.ServiceAccountName)
		}
		if workload.StartedAt(&p).IsZero() { // never advise deleting a started pod: its validator may be signing while a sidecar waits
			podsToRecreate = append(podsToRecreate, p.Name)
		}
	}
	if len(waiting) > 0 {
		fixes = append(fixes,
			remedy.New("make sure that registry %s responds, has the image and accepts the pull secret, or load the image onto the Kubernetes nodes",
				strings.Join(distinct(registries), " and ")))
	}
	if digestNotFound {
		fixes = append(fixes,
			remedy.Text("a copy may have changed the image's digest, so copy it with skopeo copy --all --preserve-digests"))
	}
	if len(accountsWithoutSecret) > 0 {
		fixes = append(fixes, remedy.New("if the registry requires credentials: %s && %s",
			e.createPullSecretCommand("registry"), e.patchAccountsCommand(distinct(accountsWithoutSecret), "registry")))
	}
	if len(podsToRecreate) > 0 {
		fixes = append(fixes, remedy.New("only a new pod gets the pull secrets of its ServiceAccount: %s",
			e.kubectlCommand("delete pod %s", strings.Join(podsToRecreate, " "))))
	}
	return fixes
}

func (e *examination) createPullSecretCommand(name string) remedy.Advice {
	return e.kubectlCommand("create secret docker-registry %s --docker-server=... --docker-username=... --docker-password=...", name)
}

func (e *examination) patchAccountsCommand(accounts []string, secret string) remedy.Advice {
	return e.kubectlCommand(`patch serviceaccount %s -p '{"imagePullSecrets":[{"name":"%s"}]}'`, strings.Join(accounts, " "), secret)
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
