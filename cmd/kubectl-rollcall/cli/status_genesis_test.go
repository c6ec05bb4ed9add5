package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestStatusAsksForNoSecretWhileTheGenesisJobRuns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hasGenesis  bool
		want, lacks string
	}{
		"the Job is running":    {want: "the genesis Job has not generated the keys yet", lacks: "does not exist|add-candidate"},
		"the genesis is stored": {hasGenesis: true, want: "Secret chain/validator-0-keys does not exist", lacks: "genesis Job"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Name, n.Namespace, n.Spec.Validators, n.Spec.Workload.StatefulSet, n.Spec.Keys.Secret = "demo", "chain", 1, "validator", "{pod}-keys"
			n.Spec.Chain = v1alpha1.ChainSpec{Adapter: "cosmos", ChainID: "demo-1", RPC: "http://{pod}:26657", Options: map[string]string{"bech32Prefix": "cosmos", "denom": "stake"}}
			responses := withNetwork(t, n)
			responses["/apis/apps/v1/namespaces/chain/statefulsets/validator"] = `{"metadata":{"name":"validator"},"spec":{"replicas":1,"selector":{"matchLabels":{"app":"validator"}},
				"template":{"spec":{"containers":[{"name":"node"}]}}}}`
			// The fake API server ignores label selectors.
			responses["/api/v1/namespaces/chain/pods"] = `{"items":[{"metadata":{"name":"genesis-x"}},{"metadata":{"name":"validator-0","labels":{"app":"validator"},
				"ownerReferences":[{"apiVersion":"apps/v1","kind":"StatefulSet","name":"validator","controller":true}]},"spec":{"containers":[{"name":"node"}]}}]}`
			if c.hasGenesis {
				responses["/api/v1/namespaces/chain/configmaps/chain-genesis"] = `{"metadata":{"creationTimestamp":"2026-01-01T00:00:00Z"}}`
			}
			out, _, err := typed(t, "status", cluster(t, responses))
			require.NoError(t, err)
			require.Contains(t, out, c.want)
			require.NotRegexp(t, c.lacks, out)
		})
	}
}
