package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// RulesToAdd returns the rules that must be added to a Role that the user has written, so that Rollcall can manage
// additional validators. existing are the Role's rules, and ordinals are the indexes of the new validators in the
// network. Each returned rule has one resource and one verb.
//
// It only extends permissions that the Role already has to further object names. A permission that the Role lacks
// entirely is not added, because the Role's author is assumed to have withheld it on purpose.
func RulesToAdd(existing []rbacv1.PolicyRule, vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, ordinals []int) (added []rbacv1.PolicyRule) {
	_, missing := validation.Covers(existing, append(RulesForValidators(vnet, layout, ordinals), optionalRules(layout, ordinals)...))
	for _, rule := range missing {
		samePermission := func(other rbacv1.PolicyRule) bool {
			other.ResourceNames = nil
			covers, _ := validation.Covers([]rbacv1.PolicyRule{other}, []rbacv1.PolicyRule{rule})
			return covers
		}
		if len(rule.ResourceNames) == 0 || !slices.ContainsFunc(existing, samePermission) {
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
