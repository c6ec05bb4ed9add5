package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// placed gives each validator a Kubernetes node of its own, in the zone that its letter names.
// "?" is an unknown zone, and "." a validator without a pod.
func (f facts) placed(zones string) facts {
	for o, zone := range zones {
		v := f.Get(o)
		if zone == '.' {
			v.Pod = nil
			continue
		}
		v.Pod.Spec.NodeName, v.Pod.Labels = fmt.Sprint("node-", o), map[string]string{corev1.LabelTopologyZone: strings.Trim(string(zone), "?")}
		f.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: v.Pod}
	}
	return f
}

// missedVotes lets a member miss the last two commits.
func (f facts) missedVotes(o int) facts {
	for _, k := range f.Commits[len(f.Commits)-2:] {
		k.Votes[address(o)] = chain.VoteAbsent
	}
	f.Power.Live -= f.Get(o).SetEntry.Power
	return f
}

func survive(kind v1alpha1.DomainKind) func(*v1alpha1.SafetySpec) {
	return func(s *v1alpha1.SafetySpec) { s.Survive = kind }
}

func TestTheRuleToSurviveAZone(t *testing.T) {
	t.Parallel()
	const (
		up, down, remove, replace = operation.ScaleUp, operation.ScaleDown, operation.Remove, operation.Replace
		breaks                    = "would break spec.safety.survive: zone"
	)
	joined := func(n *v1alpha1.ValidatorNetwork) {
		n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 4, JoinedHeight: 7}}
	}
	accepted := func(n *v1alpha1.ValidatorNetwork) {
		n.Status.Members = []string{"validator-0", "validator-1", "validator-2", "validator-3", "validator-4", "validator-5"}
	}
	for name, c := range map[string]struct {
		facts       facts
		operation   string
		wanted      roster.Ordinals
		status      func(*v1alpha1.ValidatorNetwork)
		plan, stake string // parts of the refusals
	}{
		"a fifth validator in a fifth zone": {facts: running(4).spares(1).placed("abcde"), operation: up, wanted: first(t, 5)},
		"a fifth validator in a zone of four": {facts: running(4).spares(1).placed("abcda"), operation: up, wanted: first(t, 5),
			plan: breaks, stake: "losing zone a would halt the chain: 300 of 500 voting power would sign, and more than 333 is required"},
		"a pod that does not exist may get a zone of its own": {facts: running(4).spares(1).placed("abcd."), operation: up, wanted: first(t, 5), stake: "cannot be checked"},
		"only the end state counts":                           {facts: running(4).spares(3).placed("abcdabc"), operation: up, wanted: first(t, 7)},
		"a removal that leaves a third in a zone":             {facts: running(7).placed("abcdabc"), operation: down, wanted: first(t, 6), plan: breaks},
		"a removal that was accepted":                         {facts: running(7).placed("abcdabc"), operation: down, wanted: first(t, 6), status: accepted},
		"a removal while another validator is down":           {facts: running(7).silent(0).placed("abcdefg"), operation: down, wanted: first(t, 6), plan: breaks},
		"a removal does not count on a jailed validator":      {facts: running(7).holds(7, chain.Jailed, 100).placed("abcdabce"), operation: remove, wanted: roster.Ordinals{0, 1, 2, 3, 4, 5, 7}, plan: breaks},
		"an improvement that is not enough":                   {facts: running(4).spares(1).placed("aabcd"), operation: up, wanted: first(t, 5)},
		"a replacement that changes nothing":                  {facts: running(4).spares(1).placed("aabbb"), operation: replace, wanted: roster.Ordinals{0, 1, 2, 4}},
		"a change for the worse":                              {facts: running(5).placed("aabcd"), operation: down, wanted: first(t, 4), plan: "is required; now 300 of 500 would sign"},
		"unjailing is a repair":                               {facts: running(4).holds(4, chain.Jailed, 100).placed("abcda"), operation: up, wanted: first(t, 5)},
		"so is the return of a lost stake":                    {facts: running(4).spares(1).placed("abcda"), operation: up, wanted: first(t, 5), status: joined},
		"so is the removal of a silent validator":             {facts: running(5).silent(4).placed("?????"), operation: down, wanted: first(t, 4)},
		"so is the replacement of a tombstoned validator":     {facts: running(3).add(3, chain.Tombstoned).add(4, chain.Unstaked).placed("abcda"), operation: replace, wanted: roster.Ordinals{0, 1, 2, 4}},
		"which excuses no later scale-up":                     {facts: running(4).add(4, chain.Tombstoned).add(5, chain.Unstaked).placed("abcdea"), operation: up, wanted: roster.Ordinals{0, 1, 2, 3, 5}, plan: breaks, stake: breaks},
		"a missing pod returns before a stake is refused":     {facts: running(5).spares(1).placed("abcd.a"), operation: up, wanted: first(t, 6), stake: "would further violate"},
		"missed votes make no removal a repair":               {facts: running(7).ready().missedVotes(6).placed("abcdabc"), operation: down, wanted: first(t, 6), plan: breaks},
		"missed votes do not break the rule beforehand":       {facts: running(4).spares(1).ready().missedVotes(0).placed("abcda"), operation: up, wanted: first(t, 5), plan: breaks, stake: breaks},
		"unknown zones are not guessed":                       {facts: running(5).placed("abc?e"), operation: down, wanted: first(t, 4), plan: "the zone of validator-3 is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := plan.SetChange{Network: network(), Census: c.facts.Census, Operation: c.operation, Desired: c.wanted, StakePower: power}
			if c.status != nil {
				c.status(m.Network)
			}
			require.NoError(t, m.CheckBeforeScheduling(), "without the rule")
			require.NoError(t, m.CheckBeforeStaking(), "without the rule")
			m.Network.Spec.Safety.Survive = v1alpha1.DomainZone
			requireRefusal(t, c.plan, m.CheckBeforeScheduling())
			if c.operation == up || c.operation == replace {
				requireRefusal(t, c.stake, m.CheckBeforeStaking())
			}
		})
	}
}

func requireRefusal(t *testing.T, part string, err error) {
	t.Helper()
	if part == "" {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, part)
	require.True(t, fault.HasCode(err, fault.Refused))
}

func TestAPlanShowsTheDomainsAfterwards(t *testing.T) {
	t.Parallel()
	c := running(10).add(10, chain.Unstaked).stranger("X", power).placed("aaaabbbccd.").Census
	p := &plan.Plan{}
	p.AddDomainForecasts(plan.SetChange{Network: network(), Census: c, Operation: operation.ScaleUp, Desired: first(t, 11), StakePower: power}.ResultingSet())
	var text strings.Builder
	require.NoError(t, p.Write(&text))
	require.Contains(t, text.String(), `node-7 (100), 2 more, location not known (100), external validators (100)
  the chain survives the loss of any one Kubernetes node, if no external validator is in it
Voting power by zone afterwards: a (400), b (300), c (200), d (100), location not known (100), external validators (100)
  losing zone a would halt the chain: 800 of 1200 voting power would sign, and more than 800 is required
`)
}

func TestAPlanOmitsZonesInAClusterWithoutThem(t *testing.T) {
	t.Parallel()
	p := &plan.Plan{}
	p.AddDomainForecasts(running(4).placed("????").Placement())
	require.Len(t, p.Domains, 1)
	require.Equal(t, v1alpha1.DomainNode, p.Domains[0].Kind)
}

func TestAValidatorThatFellOutOfTheSetIsNoNewcomer(t *testing.T) {
	t.Parallel()
	n := rostered(8)
	n.Status.Roster[6].LeftHeight = 50
	n.Status.Roster[7].JoinedHeight = 0
	f := running(4).add(4, chain.Jailed).spares(4)
	var newcomers []int
	for _, v := range (plan.SetChange{Network: n, Census: f.Census, Desired: first(t, 9)}).Newcomers() {
		newcomers = append(newcomers, v.Ordinal)
	}
	require.Equal(t, []int{6, 7, 8}, newcomers)
}
