// Package rbac builds the Role that gives Rollcall access to one network's workloads, pods and Secrets by
// name, and reads the permissions that the installation manifests declare.
//
// No installation file contains a network's Role, so installing another version cannot reset it. The Role is
// not updated automatically: it must be applied again when validators get new names.
package rbac

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/pullpod"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ServiceAccounts are the ServiceAccounts of Rollcall's pods. The first ServiceAccount runs the operations that users start.
var ServiceAccounts = []string{"rollcall", "rollcall-reconcile", "rollcall-watch", "rollcall-restore"}

// defaultOperatorEntry is the CRD's default, for a network that the API server has not stored yet.
const defaultOperatorEntry = "operator.mnemonic"

// RoleName returns the name of a network's Role and of its RoleBinding.
func RoleName(network string) string { return "rollcall-network-" + network }

// Grant is a network's Role, with the RoleBinding that gives it to Rollcall's ServiceAccounts.
type Grant struct {
	Role    *rbacv1.Role
	Binding *rbacv1.RoleBinding
}

// NetworkGrant returns the grant for all current, retired and future validators of a network.
func NetworkGrant(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout) Grant {
	vnet = vnet.DeepCopy()
	vnet.Spec.Keys.OperatorEntry = cmp.Or(vnet.Spec.Keys.OperatorEntry, defaultOperatorEntry)
	ordinals := layout.PossibleValidators(vnet).Union(layout.AuxiliaryNodes())
	rules, accounts := append(RulesForValidators(vnet, layout, ordinals), optionalRules(layout, ordinals)...), ServiceAccounts
	if layout.IsMultiCluster() {
		rules, accounts = append(rules, CrossClusterRules()...), append(slices.Clone(accounts), CrossClusterAccount)
		rules = append(rules, ruleForAllObjects("", "pods/portforward", "get", "create")) // only needed where a firewall blocks the pod proxy
	}
	return newGrant(RoleName(vnet.Name), vnet.Namespace, rules, accounts)
}

// ConfigMapRules returns the permission to copy the ConfigMaps of the pods, and to restore them in a rollback.
func ConfigMapRules(pods map[int]*corev1.Pod) []rbacv1.PolicyRule {
	var sources, copies []string
	for _, pod := range pods {
		for _, name := range configmaps.CopiedNames(pod) {
			sources, copies = append(sources, name), append(copies, configmaps.WorkingName(name), configmaps.RejectedName(name))
		}
	}
	return slices.Concat(
		ruleForNames("", "configmaps", slices.Sorted(slices.Values(append(sources, copies...))), "create", "patch"),
		ruleForNames("", "configmaps", slices.Sorted(slices.Values(copies)), "delete"),
	)
}

// IsConfigMapRule reports whether a rule is one of ConfigMapRules.
func IsConfigMapRule(rule rbacv1.PolicyRule) bool {
	return slices.ContainsFunc(rule.ResourceNames, func(name string) bool { return configmaps.SourceName(name) != name })
}

func newGrant(name, namespace string, rules []rbacv1.PolicyRule, accounts []string) Grant {
	// The label app.kubernetes.io/name is omitted on purpose. Uninstalling Rollcall deletes objects by that label, and
	// the Role and RoleBinding must stay as long as the network does.
	meta := metav1.ObjectMeta{Name: name, Namespace: namespace, Labels: map[string]string{"app.kubernetes.io/part-of": "rollcall"}}
	g := Grant{
		Role: &rbacv1.Role{TypeMeta: typeOf("Role"), ObjectMeta: meta, Rules: rules},
		Binding: &rbacv1.RoleBinding{
			TypeMeta: typeOf("RoleBinding"), ObjectMeta: *meta.DeepCopy(),
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: meta.Name},
		},
	}
	for _, account := range accounts {
		g.Binding.Subjects = append(g.Binding.Subjects, rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Name: account, Namespace: namespace})
	}
	return g
}

func typeOf(kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: rbacv1.SchemeGroupVersion.String(), Kind: kind}
}

// RulesForValidators returns the permissions that operations need for the nodes with the given ordinals.
func RulesForValidators(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, ordinals []int) []rbacv1.PolicyRule {
	var statefulSets, deployments, pods, secrets, settings []string
	for _, ordinal := range ordinals {
		if !roster.IsFollower(ordinal) { // a follower, such as a sentry, is not a validator and has no keys
			secrets = append(secrets, census.KeySecretNames(vnet, layout.ValidatorOf(ordinal))...)
		}
		workload := layout.Workload(ordinal)
		statefulSets = append(statefulSets, workload.NameIfKind(roster.StatefulSet))
		deployments = append(deployments, workload.NameIfKind(roster.Deployment))
		if !layout.PodNameVaries(ordinal) {
			pods = append(pods, layout.PodName(ordinal))
		}
		if layout.HasPodTemplate(ordinal) {
			settings = []string{nodeapi.SettingsConfigMap}
		}
	}
	deploymentRules := ruleForNames("apps", "deployments", deployments, "patch")
	if len(deploymentRules) > 0 { // a Deployment's revisions are in ReplicaSets, whose names are not known in advance
		deploymentRules = append(deploymentRules,
			ruleForAllObjects("apps", "deployments", "get", "list", "watch"), ruleForAllObjects("apps", "replicasets", "get", "list"))
	}
	return slices.Concat(
		ruleForNames("apps", "statefulsets", statefulSets, "patch"),
		deploymentRules,
		ruleForNames("", "pods", pods, "delete"),
		ruleForNames("", "secrets", secrets, "get"),
		ruleForNames("", "configmaps", settings, "patch"), // requests to replace a node's chain data are written there
	)
}

// optionalRules returns the permissions with which an operation pulls images in advance, and checks the objects that a
// pod refers to. Some of these permissions apply to all objects of a kind, because RBAC cannot restrict the verb create
// by name, and the names of generated ConfigMaps change. That adds no privilege, because permission to patch a
// StatefulSet already allows running any pod.
func optionalRules(layout roster.Layout, ordinals []int) []rbacv1.PolicyRule {
	var pods []string
	for _, ordinal := range ordinals {
		if layout.HasPodTemplate(ordinal) {
			pods = append(pods, pullpod.Name(cmp.Or(layout.Workload(ordinal).NameIfKind(roster.Deployment), layout.PodName(ordinal))))
		}
	}
	if len(pods) == 0 {
		return nil
	}
	getReferenced := rbacv1.PolicyRule{
		APIGroups: []string{""},
		Resources: []string{"configmaps", "persistentvolumeclaims", "serviceaccounts"},
		Verbs:     []string{"get"},
	}
	return append(ruleForNames("", "pods", pods, "delete"),
		rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"create"}},
		getReferenced,
	)
}

// ruleForNames returns a rule for the named objects. Without names it returns no rule, because a rule without
// resourceNames would apply to all objects.
func ruleForNames(group, resource string, names []string, verbs ...string) []rbacv1.PolicyRule {
	var distinct []string
	for _, name := range names {
		if name != "" && !slices.Contains(distinct, name) {
			distinct = append(distinct, name)
		}
	}
	if len(distinct) == 0 {
		return nil
	}
	return []rbacv1.PolicyRule{{APIGroups: []string{group}, Resources: []string{resource}, ResourceNames: distinct, Verbs: verbs}}
}

// YAML returns the Role and the RoleBinding as two documents.
func (g Grant) YAML() ([]byte, error) {
	role, roleErr := yaml.Marshal(g.Role)
	binding, bindingErr := yaml.Marshal(g.Binding)
	return slices.Concat(role, []byte("---\n"), binding), errors.Join(roleErr, bindingErr)
}

// Apply creates or replaces the Role and the RoleBinding. With dryRun, the API server only checks
// that it would accept them. A nil Binding leaves the RoleBinding as it is.
func (g Grant) Apply(ctx context.Context, clients *kube.Clients, dryRun bool) error {
	name, options := g.Role.Name, applyOptions(dryRun)
	role, err := json.Marshal(g.Role)
	if err != nil {
		return err
	}
	binding, err := json.Marshal(g.Binding)
	if err != nil {
		return err
	}
	if _, err := clients.Kube.RbacV1().Roles(clients.Namespace).Patch(ctx, name, types.ApplyPatchType, role, options); err != nil {
		return explainApplyError(err, "roles", clients.Namespace, name)
	}
	if g.Binding == nil {
		return nil
	}
	_, err = clients.Kube.RbacV1().RoleBindings(clients.Namespace).Patch(ctx, name, types.ApplyPatchType, binding, options)
	// The API server reads the Role before it accepts a RoleBinding, to prevent privilege escalation. In a dry run the
	// Role was not stored, so the API server does not find it.
	if dryRun && apierrors.IsNotFound(err) {
		return nil
	}
	return explainApplyError(err, "rolebindings", clients.Namespace, name)
}

func applyOptions(dryRun bool) metav1.PatchOptions {
	options := metav1.PatchOptions{FieldManager: "kubectl-rollcall", Force: new(true)}
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	return options
}

func explainApplyError(err error, resource, namespace, name string) error {
	if apierrors.IsForbidden(err) {
		return fault.New(fault.Config, "cannot apply %s %s/%s", resource, namespace, name).Because("%w", err).
			WithAdvice("run the command as an administrator of namespace %s: Kubernetes lets you grant only permissions that you have", namespace)
	}
	return kube.WrapAPIError(err, "apply", resource, namespace, name)
}
