package candidate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// planRole gives Rollcall's Workflows and Jobs access to the Secrets and pods of the candidates, which are the new validators.
func (p *Plan) planRole(ctx context.Context) error {
	for _, cluster := range rbac.ClustersNeedingRole(p.network) {
		if err := p.planRoleIn(ctx, cluster); err != nil {
			return err
		}
	}
	return nil
}

// planRoleIn plans the Role in one cluster. It preserves an administrator's changes: it only adds rules to a
// customized Role, and never updates an existing RoleBinding.
func (p *Plan) planRoleIn(ctx context.Context, cluster string) error {
	clients, grant := p.session.Clients.ForCluster(cluster), rbac.NetworkGrant(p.network, p.layout)
	roleDescription := "Role " + grant.Role.Name + kube.ClusterSuffix(cluster)
	change := "update " + roleDescription
	manifestEditAdvice := remedy.New("replace its rules with those of: %s", remedy.PrintRBAC())
	askAdministrator := remedy.New("ask an administrator of the namespace to update %s: %s", roleDescription, remedy.ApplyRBAC())

	role, err := clients.Kube.RbacV1().Roles(clients.Namespace).Get(ctx, grant.Role.Name, metav1.GetOptions{})
	if err == nil { // the rule for ConfigMaps depends on the pods, and stays as it is
		grant.Role.Rules = append(grant.Role.Rules, slices.DeleteFunc(slices.Clone(role.Rules), func(r rbacv1.PolicyRule) bool { return !rbac.IsConfigMapRule(r) })...)
	}
	switch {
	case apierrors.IsForbidden(err):
		p.addManualTask(askAdministrator)
		return nil
	case apierrors.IsNotFound(err):
		role = &rbacv1.Role{}
	case err != nil:
		return kube.WrapAPIError(err, "get", "roles", clients.Namespace, grant.Role.Name)
	case equality.Semantic.DeepEqual(role.Rules, grant.Role.Rules):
		return nil
	case !p.areGeneratedRules(role.Rules, grant):
		added := rbac.RulesToAdd(role.Rules, p.network, p.layout, p.validatorsNeedingAccess())
		if len(added) == 0 {
			return nil
		}
		grant.Role.Rules = slices.Concat(role.Rules, added)
		change = fmt.Sprintf("add to the customized %s: %s", roleDescription, describeRules(added))
		manifestEditAdvice = remedy.New("add these permissions: %s", describeRules(added))
		askAdministrator = remedy.New("ask an administrator of the namespace to %s", change)
	}
	if tool := managingTool(role); tool != "" {
		p.addManualTask(remedy.New("once the ValidatorNetwork is edited, in the source from which %s applies %s, %s",
			tool, roleDescription, manifestEditAdvice))
		return nil
	}
	switch _, err := clients.Kube.RbacV1().RoleBindings(clients.Namespace).Get(ctx, grant.Binding.Name, metav1.GetOptions{}); {
	case err == nil, apierrors.IsForbidden(err):
		grant.Binding = nil
	case !apierrors.IsNotFound(err):
		return kube.WrapAPIError(err, "get", "rolebindings", clients.Namespace, grant.Binding.Name)
	}
	// A server-side dry run shows whether the user has permission to apply the Role.
	const dryRun = true
	switch err := grant.Apply(ctx, clients, dryRun); {
	case fault.HasCode(err, fault.Config):
		p.addManualTask(askAdministrator)
	case err != nil:
		return err
	default:
		p.addEffect(func(ctx context.Context) error { return grant.Apply(ctx, clients, false) }, change)
	}
	return nil
}

// areGeneratedRules reports whether a Role's rules are as Rollcall generated them, and not customized. That is true in two cases: the rules
// equal those that Rollcall generates for the unedited ValidatorNetwork, or they equal the planned rules except that their lists of
// resource names end earlier.
func (p *Plan) areGeneratedRules(rules []rbacv1.PolicyRule, planned rbac.Grant) bool {
	stored := rbac.NetworkGrant(p.session.Network, roster.LayoutOf(p.session.Network).WithFirstOrdinal(p.layout.FirstOrdinal()))
	hasFewerNames := func(rule, plannedRule rbacv1.PolicyRule) bool {
		if count := len(rule.ResourceNames); count > 0 && count < len(plannedRule.ResourceNames) {
			plannedRule.ResourceNames = plannedRule.ResourceNames[:count]
		}
		return equality.Semantic.DeepEqual(rule, plannedRule)
	}
	return equality.Semantic.DeepEqual(slices.DeleteFunc(slices.Clone(rules), rbac.IsConfigMapRule), stored.Role.Rules) ||
		slices.EqualFunc(rules, planned.Role.Rules, hasFewerNames)
}

// validatorsNeedingAccess returns the validators that a customized Role might not cover yet. These are the candidates, and any other
// validators that the same scale-up would add for the first time (they are not in the ValidatorNetwork's status).
func (p *Plan) validatorsNeedingAccess() roster.Ordinals {
	isInStatus := func(ordinal int) bool { return network.RosterEntryOf(p.network, ordinal) != nil }
	return p.candidateOrdinals().Union(slices.DeleteFunc(p.validatorsAfterScaleUp(), isInStatus))
}

func describeRules(rules []rbacv1.PolicyRule) string {
	var parts []string
	for _, r := range rules {
		parts = append(parts, fmt.Sprintf("%s %s %s", r.Verbs[0], r.Resources[0], strings.Join(r.ResourceNames, ", ")))
	}
	return strings.Join(parts, "; ")
}
