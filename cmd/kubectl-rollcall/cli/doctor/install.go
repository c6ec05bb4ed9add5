package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// oldest is the oldest Kubernetes that Rollcall is tested with.
var oldest = version.MustParseGeneric("1.30.0")

// resources looks at the cluster's version and for the definitions.
func (x *examination) resources() bool {
	const check, do = "CRDs", "kubectl apply -f install.yaml, or kubectl apply --server-side -k manifests/crds (as a cluster administrator)"
	client := x.d.Clients.Kube.Discovery()
	if v, err := client.ServerVersion(); err == nil {
		if now, err := version.ParseGeneric(v.GitVersion); err == nil && now.LessThan(oldest) {
			x.add("Kubernetes", Unknown, "", "the cluster runs %s; Rollcall is tested with %d.%d and later", v.GitVersion, oldest.Major(), oldest.Minor())
		}
	}
	l, err := client.ServerResourcesForGroupVersion(v1alpha1.GroupVersion.String())
	if err != nil && !apierrors.IsNotFound(err) {
		x.add(check, Failed, "check the cluster and your kubeconfig", "the API server does not respond: %v", err)
		return false
	}
	var missing []string
	for _, want := range []string{v1alpha1.NetworkResource.Resource, v1alpha1.LockResource.Resource} {
		if l == nil || !slices.ContainsFunc(l.APIResources, func(r metav1.APIResource) bool { return r.Name == want }) {
			missing = append(missing, want+" is not installed")
		}
	}
	x.addProblems(check, v1alpha1.GroupVersion.String()+" is served", do, missing)
	return len(missing) == 0
}

// volumes looks whether the validators' claims get a volume where none is named.
func (x *examination) volumes(ctx context.Context) {
	const check = "volumes"
	classes, err := x.d.Clients.Kube.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return // cluster-wide: few may look, and a claim that waits shows as a pod that does
	}
	var names []string
	for _, c := range classes.Items {
		if c.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" {
			x.add(check, OK, "", "StorageClass %s is the default", c.Name)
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
		if without < 0 {
			x.add(check, OK, "", "the claims of StatefulSet %s specify a StorageClass", set.Name)
			return
		}
		open, result = fmt.Sprintf("the claim %s of StatefulSet %s", set.Spec.VolumeClaimTemplates[without].Name, set.Name), Failed
	}
	there := "the cluster has no StorageClass"
	do := "install a storage driver"
	if len(names) > 0 {
		there = "StorageClasses: " + strings.Join(names, ", ")
		do = fmt.Sprintf("kubectl annotate storageclass %s storageclass.kubernetes.io/is-default-class=true, or set storageClassName in volumeClaimTemplates", names[0])
	}
	x.add(check, result, do, "no StorageClass is the default, so %s stays Pending; %s", open, there)
}

// permission is an RBAC permission that runs need.
type permission struct{ group, resource, sub, name, verb string }

func (x *examination) permissions(ctx context.Context) {
	const check = "permissions"
	permissions := []permission{
		{"rollcall.dev", "validatornetworks", "", "", "list"}, {"rollcall.dev", "validatornetworks", "", "", "patch"},
		{"rollcall.dev", "validatornetworks", "status", "", "patch"},
		{"rollcall.dev", "deploymentlocks", "", "", "get"}, {"rollcall.dev", "deploymentlocks", "", "", "create"}, {"rollcall.dev", "deploymentlocks", "", "", "update"},
		{"apps", "statefulsets", "", "", "get"}, {"apps", "statefulsets", "", "", "patch"}, {"", "pods", "", "", "list"},
		{"argoproj.io", "workflows", "", "", "get"}, {"batch", "jobs", "", "", "get"}, {"events.k8s.io", "events", "", "", "create"},
		{"argoproj.io", "workflowtaskresults", "", "", "create"}, {"apps", "controllerrevisions", "", "", "get"},
	}
	for _, o := range x.ordinals() {
		permissions = append(permissions, permission{"", "secrets", "", census.SecretName(x.n, o), "get"})
	}
	for _, pod := range x.restartable() {
		permissions = append(permissions, permission{"", "pods", "", pod, "delete"}, permission{"", "pods", "log", pod, "get"})
	}
	ns := x.d.Clients.Namespace
	if _, err := x.d.Clients.Kube.CoreV1().ServiceAccounts(ns).Get(ctx, x.account, metav1.GetOptions{}); apierrors.IsNotFound(err) {
		x.add(check, Failed, x.withoutAccount(ctx), "ServiceAccount %s/%s does not exist", ns, x.account)
		return
	}
	var problems []string
	for _, r := range permissions {
		review := &authorizationv1.LocalSubjectAccessReview{ObjectMeta: metav1.ObjectMeta{Namespace: ns}, Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + ns + ":" + x.account,
			Groups:             []string{"system:serviceaccounts", "system:serviceaccounts:" + ns, "system:authenticated"},
			ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: ns, Group: r.group, Resource: r.resource, Subresource: r.sub, Name: r.name, Verb: r.verb},
		}}
		got, err := x.d.Clients.Kube.AuthorizationV1().LocalSubjectAccessReviews(ns).Create(ctx, review, metav1.CreateOptions{})
		if err != nil {
			x.add(check, Unknown, "", "cannot review the permissions of ServiceAccount %s: %v", x.account, err)
			return
		}
		if !got.Status.Allowed {
			what := strings.TrimSuffix(r.resource+"/"+r.sub, "/")
			if r.name != "" {
				what += " " + r.name
			}
			problems = append(problems, r.verb+" "+what)
		}
	}
	if len(problems) > 0 {
		problems = []string{fmt.Sprintf("ServiceAccount %s lacks permission to %s", x.account, strings.Join(problems, ", "))}
	}
	x.addProblems(check, fmt.Sprintf("ServiceAccount %s has all %d permissions", x.account, len(permissions)),
		"compare Role rollcall with manifests/base/rbac.yaml; its resourceNames list the validators' Secrets and pods", problems)
}

// restartable are the pods that a roll or an upgrade deletes: those of the desired validators, and
// any other that runs, such as that of a retired validator.
func (x *examination) restartable() (pods []string) {
	ordinals := x.ordinals()
	if x.units != nil {
		ordinals = slices.AppendSeq(ordinals, maps.Keys(x.units.Pods()))
	}
	slices.Sort(ordinals)
	for _, o := range slices.Compact(ordinals) {
		pods = append(pods, x.order.Pod(o))
	}
	return pods
}

// withoutAccount says what to do where the runs' account is missing.
func (x *examination) withoutAccount(ctx context.Context) string {
	ns := x.d.Clients.Namespace
	if l, err := x.d.Clients.Kube.CoreV1().ServiceAccounts(ns).List(ctx, metav1.ListOptions{}); err == nil {
		for _, a := range l.Items {
			if strings.HasSuffix(a.Name, "-"+x.account) || strings.HasPrefix(a.Name, x.account+"-") && !slices.Contains(accounts, a.Name) {
				return fmt.Sprintf("ServiceAccount %s exists, but Rollcall's names are fixed: remove namePrefix and nameSuffix from your kustomization, and use a separate namespace for each installation", a.Name)
			}
		}
	}
	return "install Rollcall in this namespace: kubectl apply -f install.yaml (docs/guides/install.md), or select another namespace with -n"
}

// accounts are the service accounts of Rollcall's pods.
var accounts = []string{"rollcall", "rollcall-reconcile", "rollcall-watch", "rollcall-restore"}

// image looks whether the image can be pulled, by all accounts.
func (x *examination) image(ctx context.Context) {
	const check = "image pulls"
	ns := x.d.Clients.Namespace
	fix := fmt.Sprintf("load the image onto the Kubernetes nodes or push it to a registry; if the registry requires credentials: "+
		"kubectl -n %s create secret docker-registry registry --docker-server=... --docker-username=... --docker-password=... "+
		"&& kubectl -n %s patch serviceaccount %s -p '{\"imagePullSecrets\":[{\"name\":\"registry\"}]}'", ns, ns, strings.Join(accounts, " "))
	pods, err := x.d.Clients.Kube.CoreV1().Pods(ns).List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Pending"})
	if err != nil {
		x.add(check, Unknown, "", "cannot list pods: %v", err)
		return
	}
	var problems []string
	for _, p := range pods.Items {
		if !slices.Contains(accounts, p.Spec.ServiceAccountName) {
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
	for _, name := range accounts {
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
		if has == "" && slices.ContainsFunc(accounts, func(other string) bool { return secrets[other] != "" }) {
			problems = append(problems, fmt.Sprintf("ServiceAccount %s has no pull secret, unlike the others", name))
		}
	}
	slices.Sort(problems)
	x.addProblems(check, "no pod is waiting for an image", fix, problems)
}

// pods asks the API server whether it would take a pod of a run: quotas, limit
// ranges, Pod Security and the cluster's own rules all have their say, and nothing
// is created.
func (x *examination) pods(ctx context.Context) {
	const check = "new pods"
	ns := x.d.Clients.Namespace
	j, err := x.d.Clients.Kube.BatchV1().CronJobs(ns).Get(ctx, "verify", metav1.GetOptions{})
	if err != nil {
		if apierrors.IsNotFound(err) {
			x.add(check, Failed, "kubectl apply -f install.yaml, or apply your overlay of manifests/base", "CronJob %s/verify, whose pod template this check uses, does not exist", ns)
		}
		return
	}
	template := j.Spec.JobTemplate.Spec.Template
	_, err = x.d.Clients.Kube.CoreV1().Pods(ns).Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "doctor-", Labels: template.Labels, Annotations: template.Annotations}, Spec: template.Spec,
	}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	switch {
	case err == nil:
		x.add(check, OK, "", "the API server admits Rollcall's pods")
	case apierrors.IsForbidden(err) && kube.Refusal(err.Error()) == "":
		x.add(check, Unknown, "", "not checked: you do not have permission to create pods")
	default:
		x.add(check, Failed, kube.Refusal(err.Error()), "the API server rejects Rollcall's pods: %v", err)
	}
}
