package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestANewDevnetRepairsDriftUnlessAFlagOmitsThat(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--each", "--without-argo", "--without-reconcile"} {
		file, _, err := newDevnet(t, nowhere(t), "--chain=juno", flag)
		require.NoError(t, err)
		for _, command := range []string{"command: [watch]", "command: [reconcile]"} {
			require.Equal(t, flag != "--without-reconcile", strings.Contains(file, command), "%s with %s", command, flag)
		}
	}
}

// A run has scaled the network to 5, and its manifest specifies 4.
func TestAddingReconcileIsRefusedIfItsFirstRepairWouldMoveStake(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		wanted, replicas, bonded int32
		flags, refusal           string
		reconciled               bool
	}{
		"the same manifest":        {wanted: 5, replicas: 5, bonded: 5},
		"the manifest follows":     {wanted: 5, replicas: 5, bonded: 5, flags: "--validators=5"},
		"another count":            {wanted: 5, replicas: 5, bonded: 5, flags: "--validators=6", refusal: "add --validators 5"},
		"an edited count":          {wanted: 4, replicas: 5, bonded: 5, refusal: "the desired count is 4, but 5 validators are staked"},
		"a scaled StatefulSet":     {wanted: 5, replicas: 6, bonded: 5, refusal: "the StatefulSet runs 6 validators"},
		"an unfinished scale-up":   {wanted: 5, replicas: 5, bonded: 4, refusal: "the desired count is 5, but 4 validators are staked"},
		"reconcile is omitted":     {wanted: 4, replicas: 5, bonded: 5, flags: "--without-reconcile"},
		"reconcile already exists": {wanted: 4, replicas: 5, bonded: 5, reconciled: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Name, n.Spec.Chain.ChainID, n.Spec.Workload.StatefulSet = "chain", "juno-devnet-1", "validator"
			n.Spec.Validators, n.Spec.Wanted, n.Status.Wanted, n.Status.Bonded = 5, c.wanted, 5, c.bonded
			n.Status.Manifests = []v1alpha1.ManifestNumbers{{By: "kubectl", Validators: 4}}
			responses := withNetwork(t, n)
			responses["/apis/apps/v1/namespaces/chain/statefulsets/validator"] = fmt.Sprintf(`{"spec":{"replicas":%d}}`, c.replicas)
			if c.reconciled {
				responses["/apis/batch/v1/namespaces/chain/cronjobs/reconcile"] = "{}"
			}
			file, _, err := newDevnet(t, append(strings.Fields(c.flags), cluster(t, responses), "--chain=juno", "--name=chain")...)
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.refusal)
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.Empty(t, file)
		})
	}
}
