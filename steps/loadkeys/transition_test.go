package loadkeys

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// rollOf returns the session of a roll on a network that has completed a run.
func rollOf(a chain.Adapter, entries ...v1alpha1.RosterEntry) *step.Session {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Status.Roster = "validator", entries
	n.Status.History = []v1alpha1.Operation{{Type: "scale-up", Phase: v1alpha1.OperationSucceeded}}
	return &step.Session{Common: step.Common{Operation: operation.Roll}, Collector: census.Collector{Adapter: a, Network: n, Layout: roster.LayoutOf(n)}}
}

func TestOnlyAHandoverChangesTheSignerOfAStakedValidator(t *testing.T) {
	t.Parallel()
	s := rollOf(registry{},
		v1alpha1.RosterEntry{Ordinal: 0, Address: "A", State: "Bonded"},
		v1alpha1.RosterEntry{Ordinal: 1, Address: "B", State: "Jailed"},
		v1alpha1.RosterEntry{Ordinal: 2, Address: "C", State: "Unstaked"},
		v1alpha1.RosterEntry{Ordinal: 3, Address: "D", State: "Unknown", Transition: &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover}},
	)
	loaded := map[int]keys.Validator{}
	for o := range 5 {
		loaded[o] = keys.Validator{HasRemoteSigner: true}
	}
	require.Equal(t, map[int]bool{2: true, 4: true}, signerKindsToRecord(t.Context(), s, &workload.NodeStates{}, loaded, nil))

	s.Network.Status.History = nil
	require.Equal(t, map[int]bool{0: true, 1: true, 2: true, 4: true}, signerKindsToRecord(t.Context(), s, &workload.NodeStates{}, loaded, nil), "the first run completes a roster that reconcile has written")
}

func TestAnyRunAcceptsTheKeyOfAPendingTransition(t *testing.T) {
	t.Parallel()
	staked := func(address string) registry {
		return registry{record: chain.StakingRecord{Status: chain.Bonded, Address: address}}
	}
	for name, c := range map[string]struct {
		chain   registry
		kind    v1alpha1.TransitionKind
		secret  chain.Identity
		rotated []int
		refused bool
	}{
		"the chain still has the old key": {chain: staked("OLD"), kind: v1alpha1.TransitionRotate, secret: chain.Identity{Operator: "val", Address: "NEW"}},
		"the chain has the new key":       {chain: staked("NEW"), kind: v1alpha1.TransitionRotate, secret: chain.Identity{Operator: "val", Address: "NEW"}, rotated: []int{0}},
		"no node responds":                {chain: registry{err: errors.New("no answer")}, kind: v1alpha1.TransitionHandover, secret: chain.Identity{Operator: "val", Address: "NEW"}},
		"the Secret holds a third key":    {chain: staked("OLD"), kind: v1alpha1.TransitionRotate, secret: chain.Identity{Operator: "val", Address: "X"}, refused: true},
		"the Secret has another operator": {chain: staked("OLD"), kind: v1alpha1.TransitionRotate, secret: chain.Identity{Operator: "other", Address: "NEW"}, refused: true},
		"a restart changes no key":        {chain: staked("OLD"), kind: v1alpha1.TransitionRestart, secret: chain.Identity{Operator: "val", Address: "NEW"}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := rollOf(c.chain, v1alpha1.RosterEntry{Operator: "val", Address: "OLD", State: "Bonded", Transition: &v1alpha1.Transition{Kind: c.kind, ToKey: "NEW"}})
			rotated, err := findRotated(t.Context(), s, map[int]chain.Identity{0: c.secret})
			if c.refused {
				require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.rotated, rotated)
		})
	}
}
