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

// planRole gives Rollcall's Workflows and Jobs access to the candidates' Secrets and pods.
func (p *Plan) planRole(ctx context.Context) error {
	for _, cluster := range rbac.Clusters(p.network) {
		if err := p.planRoleIn(ctx, cluster); err != nil {
			return err
		}
	}
	return nil
}

// planRoleIn plans the Role in one cluster. It preserves an administrator's changes: it only adds rules to a
// customized Role, and never updates an existing RoleBinding.
func (p *Plan) planRoleIn(ctx context.Context, cluster string) error {
	c, grant := p.session.Clients.In(cluster), rbac.ForNetwork(p.network, p.order)
	title := "Role " + grant.Role.Name + kube.InCluster(cluster)
	change := "update " + title
	sourceEdit := remedy.New("replace its rules with those of: %s", remedy.PrintRBAC())
	byAdministrator := remedy.New("ask an administrator of the namespace to update %s: %s", title, remedy.ApplyRBAC())

	role, err := c.Kube.RbacV1().Roles(c.Namespace).Get(ctx, grant.Role.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err):
		p.leaveToUser(byAdministrator)
		return nil
	case apierrors.IsNotFound(err):
		role = &rbacv1.Role{}
	case err != nil:
		return kube.Explain(err, "get", "roles", c.Namespace, grant.Role.Name)
	case equality.Semantic.DeepEqual(role.Rules, grant.Role.Rules):
		return nil
	case !p.generatedRules(role.Rules, grant):
		added := rbac.Extension(role.Rules, p.network, p.order, p.newcomers())
		if len(added) == 0 {
			return nil
		}
		grant.Role.Rules = slices.Concat(role.Rules, added)
		change = fmt.Sprintf("add to the customized %s: %s", title, describeRules(added))
		sourceEdit = remedy.New("add these permissions: %s", describeRules(added))
		byAdministrator = remedy.New("ask an administrator of the namespace to %s", change)
	}
	if tool := managerOf(role); tool != "" {
		p.leaveToUser(remedy.New("once the ValidatorNetwork is edited, in the source from which %s applies %s, %s",
			tool, title, sourceEdit))
		return nil
	}
	switch _, err := c.Kube.RbacV1().RoleBindings(c.Namespace).Get(ctx, grant.Binding.Name, metav1.GetOptions{}); {
	case err == nil, apierrors.IsForbidden(err):
		grant.Binding = nil
	case !apierrors.IsNotFound(err):
		return kube.Explain(err, "get", "rolebindings", c.Namespace, grant.Binding.Name)
	}
	switch err := grant.Apply(ctx, c, true); {
	case fault.Is(err, fault.Config):
		p.leaveToUser(byAdministrator)
	case err != nil:
		return err
	default:
		p.add(func(ctx context.Context) error { return grant.Apply(ctx, c, false) }, change)
	}
	return nil
}

// generatedRules reports whether Rollcall has generated a Role's rules, for the stored network or for fewer validators.
func (p *Plan) generatedRules(rules []rbacv1.PolicyRule, next rbac.Grant) bool {
	stored := rbac.ForNetwork(p.session.Network, roster.OrderOf(p.session.Network).StartingAt(p.order.Start()))
	hasFewerNames := func(rule, wider rbacv1.PolicyRule) bool {
		if count := len(rule.ResourceNames); count > 0 && count < len(wider.ResourceNames) {
			wider.ResourceNames = wider.ResourceNames[:count]
		}
		return equality.Semantic.DeepEqual(rule, wider)
	}
	return equality.Semantic.DeepEqual(rules, stored.Role.Rules) || slices.EqualFunc(rules, next.Role.Rules, hasFewerNames)
}

// newcomers returns the candidates, and the validators that precede them in the join order but are not in the status
// yet.
func (p *Plan) newcomers() roster.Ordinals {
	enrolled := func(o int) bool { return network.Entry(p.network, o) != nil }
	return p.ordinals().And(slices.DeleteFunc(p.validatorsAtCount(), enrolled))
}

func describeRules(rules []rbacv1.PolicyRule) string {
	var parts []string
	for _, r := range rules {
		parts = append(parts, fmt.Sprintf("%s %s %s", r.Verbs[0], r.Resources[0], strings.Join(r.ResourceNames, ", ")))
	}
	return strings.Join(parts, "; ")
}
