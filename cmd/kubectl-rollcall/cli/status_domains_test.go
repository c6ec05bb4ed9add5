package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// inZones returns a census with one signing validator for each entry, each on its own Kubernetes node.
func inZones(n *v1alpha1.ValidatorNetwork, zones ...string) *census.Census {
	power := 100 * int64(len(zones))
	c := &census.Census{
		NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{}}, Power: quorum.Power{Total: power, Live: power},
		Commits: []chain.Commit{{Votes: map[string]chain.Vote{}}},
	}
	for o, zone := range zones {
		address, pod := fmt.Sprint(o), &corev1.Pod{Spec: corev1.PodSpec{NodeName: fmt.Sprint("n", o)}}
		pod.Labels = map[string]string{corev1.LabelTopologyZone: zone}
		c.Commits[0].Votes[address], c.NodeStates.ByOrdinal[o] = chain.VoteForBlock, workload.NodeState{Pod: pod}
		c.Validators = append(c.Validators, census.Validator{Ordinal: o, Identity: chain.Identity{Address: address}, SetEntry: &chain.SetMember{Power: 100}, Pod: pod})
	}
	return c
}

func TestStatusListsTheLargestDomains(t *testing.T) {
	t.Parallel()
	n := recorded()
	c := inZones(n, "a", "a", "a", "a", "a", "b", "b", "b", "c", "")
	var brief, wide strings.Builder
	require.NoError(t, statusView{Network: n, census: c}.writeDomains(&brief))
	require.Contains(t, brief.String(), `
node n7         100    10.0%  100      continues  validator-7
node (2 more)                                     listed with -o wide
zone a          500    50.0%  500      halts      validator-0, validator-1, validator-2 and 2 more
zone b          300    30.0%  300      unknown    validator-5, validator-6 and validator-7
zone c          100    10.0%  100      continues  validator-8
zone (unknown)  100    10.0%  100      -          validator-9
`)
	require.NoError(t, statusView{Network: n, census: c, wide: true}.writeDomains(&wide))
	require.Contains(t, wide.String(), "node n9")
	require.Contains(t, wide.String(), "validator-3, validator-4")
}

func TestStatusOmitsZonesInAClusterWithoutThem(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		wide, shown bool
		survive     v1alpha1.DomainKind
	}{
		"by default":                     {},
		"with -o wide":                   {wide: true, shown: true},
		"with a rule that requires them": {survive: v1alpha1.DomainZone, shown: true},
	} {
		n := recorded()
		n.Spec.Safety.Survive = c.survive
		var text strings.Builder
		require.NoError(t, statusView{Network: n, census: inZones(n, "", "", "", ""), wide: c.wide}.writeDomains(&text))
		require.Contains(t, text.String(), "node n3", name)
		require.Equal(t, c.shown, strings.Contains(text.String(), "zone (unknown)"), name)
	}
}
