package network_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func TestTheAdviceForALowLimitNamesNoMemberAsACandidate(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Name, n.Namespace = "demo", "net"
	n.Spec.Workload.StatefulSet, n.Spec.Chain.Adapter, n.Spec.Stake.Amount = "validator", "cosmos", "100stake"
	n.Spec.Safety.MaxValidators = 4
	for o := range 5 {
		network.EnsureRosterEntry(n, o).State = "Bonded"
	}
	err := network.CheckCount(n, 5)
	require.ErrorContains(t, err, `patch vnet demo --type merge -p '{"spec":{"safety":{"maxValidators":5}}}'`)
	require.NotContains(t, err.Error(), "add-candidate")
	require.ErrorContains(t, network.CheckCount(n, 6), "add-candidate validator-5")
}

func TestOverriddenCreditsTheOperationThatSetTheCount(t *testing.T) {
	t.Parallel()
	done := func(user, kind string, count int32) v1alpha1.Operation {
		return v1alpha1.Operation{User: user, Type: kind, Validators: count, Phase: v1alpha1.OperationSucceeded}
	}
	failed := func(user string, count int32) v1alpha1.Operation {
		return v1alpha1.Operation{User: user, Type: "scale-up", Validators: count, Phase: v1alpha1.OperationFailed}
	}
	roll, repair, scaleUp, before := done("watch", "roll", 5), done("watch", "scale-up", 5), done("ann", "scale-up", 5), done("bob", "scale-up", 4)
	full := []v1alpha1.Operation{repair}
	for range 20 {
		full = append(full, roll)
	}
	for name, c := range map[string]struct {
		newestFirst []v1alpha1.Operation
		since       string
	}{
		"the last operation":      {[]v1alpha1.Operation{scaleUp}, " since ann's scale-up"},
		"before a roll":           {[]v1alpha1.Operation{roll, scaleUp, before}, " since ann's scale-up"},
		"before a repair":         {[]v1alpha1.Operation{repair, scaleUp, before, done("eve", "scale-down", 5)}, " since ann's scale-up"},
		"between refusals":        {[]v1alpha1.Operation{failed("bob", 9), scaleUp, failed("bob", 5), before}, " since ann's scale-up"},
		"an unfinished scale-up":  {[]v1alpha1.Operation{roll, failed("ann", 5), before}, " since ann's scale-up"},
		"no operation has set it": {[]v1alpha1.Operation{roll}, ""},
		"the history has lost it": {full, ""},
	} {
		n := &v1alpha1.ValidatorNetwork{}
		n.Status.LastOperation, n.Status.History = &c.newestFirst[0], c.newestFirst[1:]
		desired := network.DesiredCount{Count: 5, OverriddenManifest: &v1alpha1.ManifestNumbers{By: "kubectl", Validators: 4}}
		require.Contains(t, desired.Advice(n).String(), "the desired count is 5"+c.since+";", name)
	}
}
