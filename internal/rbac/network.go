// Package rbac builds the Role that gives Rollcall access to one network's workloads, pods and Secrets by
// name, and reads the permissions that the installation manifests declare.
//
// No installation file contains a network's Role, so installing another version cannot reset it. The Role is
// not updated automatically: it must be applied again when validators get new names.
package rbac

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/pullpod"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Accounts are the ServiceAccounts whose pods run steps. The first one runs the operations.
var Accounts = []string{"rollcall", "rollcall-reconcile", "rollcall-watch", "rollcall-restore"}

// The CRD's defaults, for a network that the API server has not stored yet.
const (
	defaultMaxValidators = 16
	defaultOperatorEntry = "operator.mnemonic"
)

// RoleName returns the name of a network's Role and of its RoleBinding.
func RoleName(network string) string { return "rollcall-network-" + network }

// Grant is a network's Role, with the RoleBinding that gives it to Rollcall's ServiceAccounts.
type Grant struct {
	Role    *rbacv1.Role
	Binding *rbacv1.RoleBinding
}

// ForNetwork returns the grant for all current, retired and future validators of a network.
func ForNetwork(n *v1alpha1.ValidatorNetwork, order roster.Order) Grant {
	n = n.DeepCopy()
	n.Spec.Keys.OperatorEntry = cmp.Or(n.Spec.Keys.OperatorEntry, defaultOperatorEntry)
	all := validators(n, order)
	rules, accounts := append(Rules(n, order, all), optionalRules(order, all)...), Accounts
	if order.Spread() {
		rules, accounts = append(rules, SpreadRules()...), append(slices.Clone(accounts), MemberAccount)
		rules = append(rules, onAll("", "pods/portforward", "get", "create")) // only needed where a firewall blocks the pod proxy
	}
	return newGrant(RoleName(n.Name), n.Namespace, rules, accounts)
}

func newGrant(name, namespace string, rules []rbacv1.PolicyRule, accounts []string) Grant {
	// Without the label app.kubernetes.io/name, an uninstall keeps both objects with the network.
	meta := metav1.ObjectMeta{Name: name, Namespace: namespace, Labels: map[string]string{"app.kubernetes.io/part-of": "rollcall"}}
	kind := func(name string) metav1.TypeMeta {
		return metav1.TypeMeta{APIVersion: rbacv1.SchemeGroupVersion.String(), Kind: name}
	}
	g := Grant{
		Role: &rbacv1.Role{TypeMeta: kind("Role"), ObjectMeta: meta, Rules: rules},
		Binding: &rbacv1.RoleBinding{
			TypeMeta: kind("RoleBinding"), ObjectMeta: *meta.DeepCopy(),
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: meta.Name},
		},
	}
	for _, account := range accounts {
		g.Binding.Subjects = append(g.Binding.Subjects, rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Name: account, Namespace: namespace})
	}
	return g
}

// validators returns every validator that an operation can reach without an edit of the network's
// names or limits.
func validators(n *v1alpha1.ValidatorNetwork, order roster.Order) roster.Ordinals {
	// A replacement starts before the validator that it replaces is retired.
	all, _ := order.First(cmp.Or(int(n.Spec.Safety.MaxValidators), defaultMaxValidators) + 1) // a list may have fewer names
	for _, e := range n.Status.Roster {
		all = append(all, int(e.Ordinal))
	}
	for _, name := range order.RetiredNames() {
		if ordinal, ok := order.Ordinal(name); ok {
			all = append(all, ordinal)
		}
	}
	return all.And(order.Listed()).And(order.Further())
}

// Rules returns the permissions that operations need for some validators of a network.
func Rules(n *v1alpha1.ValidatorNetwork, order roster.Order, ordinals []int) []rbacv1.PolicyRule {
	var sets, deployments, pods, secrets, settings []string
	for _, o := range ordinals {
		if !roster.IsFollower(o) {
			v := order.ValidatorOf(o)
			// A validator whose consensus key is in no Secret may still have its operator key in one.
			if order.PublicKey(v) == nil || order.Node(v).Secret != "" || n.Spec.Keys.OperatorSecret == "" {
				secrets = append(secrets, census.SecretName(n, v))
			}
			secrets = append(secrets, census.OperatorSecretName(n, v))
		}
		w := order.Workload(o)
		sets, deployments = append(sets, w.NameOf(roster.StatefulSet)), append(deployments, w.NameOf(roster.Deployment))
		if !order.PodNameVaries(o) {
			pods = append(pods, order.Pod(o))
		}
		if order.Editable(o) {
			settings = []string{"chain-settings"}
		}
	}
	ofDeployments := byName("apps", "deployments", deployments, "patch")
	if len(ofDeployments) > 0 { // ReplicaSets hold their revisions, under generated names
		ofDeployments = append(ofDeployments, onAll("apps", "deployments", "get", "list"), onAll("apps", "replicasets", "get", "list"))
	}
	return slices.Concat(
		byName("apps", "statefulsets", sets, "patch"),
		ofDeployments,
		byName("", "pods", pods, "delete"),
		byName("", "secrets", secrets, "get"),
		byName("", "configmaps", settings, "patch"), // a resync passes its request to rollcall-node there
	)
}

// optionalRules returns the permissions with which a run pulls images in advance, and checks the objects that
// a pod refers to. Some are not restricted by name: RBAC cannot do that for create, and generated ConfigMaps
// change their names. That adds no privilege, because permission to patch a StatefulSet already allows running
// any pod.
func optionalRules(order roster.Order, ordinals []int) []rbacv1.PolicyRule {
	var pods []string
	for _, o := range ordinals {
		if order.Editable(o) {
			pods = append(pods, pullpod.Name(cmp.Or(order.Workload(o).NameOf(roster.Deployment), order.Pod(o))))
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
	return append(byName("", "pods", pods, "delete"),
		rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"create"}},
		getReferenced,
	)
}

// byName returns one rule, or none without names: a rule without resourceNames applies to all objects.
func byName(group, resource string, names []string, verbs ...string) []rbacv1.PolicyRule {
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
	role, err := yaml.Marshal(g.Role)
	if err != nil {
		return nil, err
	}
	binding, err := yaml.Marshal(g.Binding)
	if err != nil {
		return nil, err
	}
	return bytes.Join([][]byte{role, binding}, []byte("---\n")), nil
}

// Apply creates or replaces the Role and the RoleBinding. With dryRun, the API server only checks
// that it would accept them. A nil Binding leaves the RoleBinding as it is.
func (g Grant) Apply(ctx context.Context, c *kube.Clients, dryRun bool) error {
	options := metav1.PatchOptions{FieldManager: "kubectl-rollcall", Force: ptr.To(true)}
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	name := g.Role.Name
	role, err := json.Marshal(g.Role)
	if err != nil {
		return err
	}
	binding, err := json.Marshal(g.Binding)
	if err != nil {
		return err
	}
	if _, err := c.Kube.RbacV1().Roles(c.Namespace).Patch(ctx, name, types.ApplyPatchType, role, options); err != nil {
		return explain(err, "roles", c.Namespace, name)
	}
	if g.Binding == nil {
		return nil
	}
	_, err = c.Kube.RbacV1().RoleBindings(c.Namespace).Patch(ctx, name, types.ApplyPatchType, binding, options)
	// To prevent privilege escalation, the API server reads the Role, which a dry run has not stored.
	if dryRun && apierrors.IsNotFound(err) {
		return nil
	}
	return explain(err, "rolebindings", c.Namespace, name)
}

func explain(err error, resource, namespace, name string) error {
	if apierrors.IsForbidden(err) {
		return fault.New(fault.Config, "cannot apply %s %s/%s", resource, namespace, name).Because("%w", err).
			Hint("run the command as an administrator of namespace %s: Kubernetes lets you grant only permissions that you have", namespace)
	}
	return kube.Explain(err, "apply", resource, namespace, name)
}
