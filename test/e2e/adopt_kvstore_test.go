//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// CometBFT's kvstore has no Cosmos SDK, and answers every query with code 0.
func adoptWithoutSDK(t *testing.T, s *adoptSite) {
	s.audit.noSlashing = true
	names := []string{"alice", "bob", "carol", "dave"}
	document, keys := makeGenesis(t, "-app=kvstore", "-chain-id", s.namespace, "-validators=4", "-accounts=4")
	s.publishChain(t, adoptChain{configMap: "chain", peers: adoptReleases(names...)}, []byte(document), keys)
	for i, name := range names {
		s.createSecret(t, name+"-keys", keys[i].files())
		s.deploy(t, adoptHelm4, name, "keys="+name+"-keys", "updateStrategy=OnDelete")
	}
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, len(names))

	require.Contains(t, s.adopt(t), "no jail deadline is known")
	spec := s.resource(t).Spec.Chain
	require.Equal(t, "cometbft", spec.Adapter)
	require.Equal(t, map[string]string{"validatorSet": "consensus"}, spec.Options)
	s.awaitReady(t, metav1.ConditionTrue)
	require.Contains(t, s.run(t, fault.OK, "status"), "4 signing")
	require.Contains(t, s.adopt(t), "Nothing to add")

	pods := s.podUIDs(t)
	for _, args := range [][]string{{"upgrade", missingImage}, {"recover", "--image", missingImage, "--yes"}, {"resync", "alice", "--yes"}} {
		for _, mode := range []string{"--dry-run", "--dry-run=false"} {
			require.Contains(t, s.run(t, fault.Refused, append(args, "--without-argo", mode)...), "without the Cosmos SDK")
		}
	}
	require.Contains(t, s.run(t, fault.OK, "roll", "--dry-run"), "no jail deadline is known")
	require.Equal(t, pods, s.podUIDs(t))

	s.run(t, fault.OK, "roll", "--without-argo")
	s.requireAllRestarted(t, pods)
	s.awaitHealthy(t)
	s.awaitReady(t, metav1.ConditionTrue)
	require.Zero(t, s.transactions(t))
}
