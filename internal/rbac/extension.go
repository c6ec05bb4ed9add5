package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Extension returns the rules that a customized Role needs for additional validators, each with one resource
// and one verb. It omits a permission that the Role grants on no object, because the Role's author withheld it
// on purpose.
func Extension(custom []rbacv1.PolicyRule, n *v1alpha1.ValidatorNetwork, order roster.Order, ordinals []int) (added []rbacv1.PolicyRule) {
	_, missing := validation.Covers(custom, append(Rules(n, order, ordinals), optionalRules(order, ordinals)...))
	for _, rule := range missing {
		samePermission := func(other rbacv1.PolicyRule) bool {
			other.ResourceNames = nil
			covers, _ := validation.Covers([]rbacv1.PolicyRule{other}, []rbacv1.PolicyRule{rule})
			return covers
		}
		if len(rule.ResourceNames) == 0 || !slices.ContainsFunc(custom, samePermission) {
			continue
		}
		if i := slices.IndexFunc(added, samePermission); i >= 0 {
			added[i].ResourceNames = append(added[i].ResourceNames, rule.ResourceNames...)
		} else {
			added = append(added, rule)
		}
	}
	return added
}
