package adopt

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func followersOf(p *Proposal) []string {
	order := roster.LayoutOf(p.Network)
	return order.Names(order.Followers())
}

func TestNodesWithoutAStakeBecomeFollowersAndWitnesses(t *testing.T) {
	t.Parallel()
	for _, validators := range []int32{1, 4} { // a named network, and a shared StatefulSet
		s := newSite(t)
		s.set("val", validators)
		s.set("sentry", 7)
		s.deployment("rpc", 1, appsv1.RecreateDeploymentStrategyType, nodeTemplate("rpc"))
		s.operatorPod("seed")
		require.Empty(t, followersOf(s.adopt(Options{NoFollowers: true})))

		spec := s.adopt(Options{}).Network.Spec
		require.Equal(t, validators, spec.Validators)
		require.Len(t, spec.Workload.Followers, 9)
		require.Subset(t, spec.Workload.Followers, []v1alpha1.FollowerSpec{
			{Name: "rpc", Deployment: "rpc", RPC: "http://rollcall-rpc-rpc.{namespace}:26657"},
			{Name: "seed", Pod: "seed", RPC: "http://rollcall-rpc-seed.{namespace}:26657"},
			{Name: "sentry-1", StatefulSet: "sentry", Replica: 1, RPC: "http://rollcall-rpc-sentry-1.{namespace}:26657"},
		})
		require.Len(t, spec.Chain.Witnesses, maxWitnesses)
		require.Contains(t, spec.Chain.Witnesses, "http://rollcall-rpc-rpc.ns:26657")
		require.Empty(t, s.adopt(Options{}).Changes())
		require.Empty(t, s.adopt(Options{NoFollowers: true}).Changes())
	}
}

func TestANodeThatDoesNotFitIsReported(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for name, image := range map[string]string{"val": "chain:v1", "indexer": "fork:v1", "archive": "chain:v1-rocksdb", "banned": "chain:v1", "testnet": "chain:v1"} {
		s.set(name, 1, withImage(image))
	}
	s.deployment("pool", 2, appsv1.RollingUpdateDeploymentStrategyType, nodeTemplate("pool"))
	s.answers["banned-0"] = func(v *node) { v.stakingRecord = chain.StakingRecord{Status: chain.Tombstoned, Operator: "valoper1"} }
	s.answers["testnet-0"] = func(v *node) { v.status.ChainID = "other" }
	p := s.adopt(Options{})
	require.Equal(t, []string{"archive"}, followersOf(p))
	require.Equal(t, map[string][]string{"other": {"testnet-0"}}, p.OtherChains)
	for _, line := range []string{"indexer is left out.*fork:v1.*--follower indexer", "banned is left out.*Tombstoned", "pool-hash-1 is left out", "archive runs chain:v1-rocksdb"} {
		require.Regexp(t, line, hazardsOf(p))
	}
	for name, refusal := range map[string]string{"val": "cannot be a follower", "pool-hash-0": "no stable labels", "typo": "not a running node"} {
		_, err := s.try(Options{Followers: []string{name}})
		require.ErrorContains(t, err, refusal)
	}
	require.Equal(t, "yes/no/yes", answersOf(s.adopt(Options{Followers: []string{"indexer"}}))["indexer"])
}

func TestASecondRunReportsWhatBecameOfTheFollowers(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, name := range []string{"val", "gone", "moved", "spare", "staked"} {
		s.set(name, 1)
	}
	s.adopt(Options{})
	require.NoError(t, s.api.CoreV1().Pods("ns").Delete(t.Context(), "gone-0", metav1.DeleteOptions{}))
	s.answers["staked-0"], s.answers["moved-0"] = stake, func(v *node) { v.status.ChainID = "other" }
	p := s.adopt(Options{Spares: []string{"spare"}})
	require.Equal(t, []string{"val", "staked", "spare"}, p.Network.Spec.Workload.Names)
	require.Equal(t, []string{"gone", "moved"}, followersOf(p))
	require.Len(t, p.Network.Spec.Chain.Witnesses, 2)
	require.Contains(t, p.Changes(), "remove staked from the followers, because its key has a stake")
	require.Contains(t, hazardsOf(p), "follower gone has no pod")
	require.Contains(t, hazardsOf(p), `follower moved now runs chain "other"`)
}

func TestANamedFollowerNeedsCurrentCRDs(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.set("val", 1)
	s.set("sentry", 1)
	require.Equal(t, []string{"sentry"}, followersOf(s.adopt(Options{Followers: []string{"sentry"}})))
}
