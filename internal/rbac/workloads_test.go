package rbac_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestEachKindOfWorkloadGetsOnlyItsPermissions(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.Followers = []v1alpha1.FollowerSpec{{Name: "a", Deployment: "rpc"}, {Name: "b", Pod: "seed"}, {Name: "c", Selector: "app=c"}}
	order := roster.LayoutOf(n)
	var rules []string
	for _, r := range rbac.RulesForValidators(n, order, order.Followers()) {
		rules = append(rules, fmt.Sprint(r.Verbs, r.Resources, r.ResourceNames))
	}
	require.Equal(t, []string{
		"[patch] [deployments] [rpc]", "[get list watch] [deployments] []", "[get list] [replicasets] []", "[delete] [pods] [seed]", "[patch] [configmaps] [chain-settings]",
	}, rules)
}
