package transition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// path returns the actions from the phase in which a run takes up a transition, if each of them succeeds.
func path(t *testing.T, record v1alpha1.Transition, seen Observation) (actions []Action) {
	t.Helper()
	for phase := PhaseOf(&record, seen); phase != Ended; {
		action, next := Next(&record, phase, seen)
		require.Greater(t, next, phase, "a transition never returns to a phase")
		actions, phase = append(actions, action), next
	}
	return actions
}

// everyObservation returns all combinations of the fields of an Observation.
func everyObservation() (all []Observation) {
	for bits := range 1 << 5 {
		has := func(bit int) bool { return bits>>bit&1 == 1 }
		all = append(all, Observation{Resumed: has(0), OldPodRuns: has(1), PodReady: has(2), ScaledToZero: has(3), LacksUpgrade: has(4)})
	}
	return all
}

func TestThePathOfEveryTransitionUnderEveryObservation(t *testing.T) {
	t.Parallel()
	type actions = []Action
	const handover, resync = v1alpha1.TransitionHandover, v1alpha1.TransitionResync
	oldPodRuns := func(seen Observation) bool { return seen.OldPodRuns }
	always := func(Observation) bool { return true }
	for name, c := range map[string]struct {
		record v1alpha1.Transition
		// own is the path in the run that has recorded the transition.
		own actions
		// A later run takes the path unstarted if isUnstarted holds, and otherwise the path started.
		isUnstarted        func(Observation) bool
		unstarted, started actions
	}{
		"restart":                 {v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}, actions{Stop, Prove}, oldPodRuns, actions{Cancel}, actions{Prove}},
		"kind of a newer release": {v1alpha1.Transition{Kind: "Future"}, actions{Stop, Prove}, oldPodRuns, actions{Leave}, actions{Prove}},
		"rollback":                {v1alpha1.Transition{Kind: v1alpha1.TransitionRollback}, actions{RollBack}, always, actions{RollBack}, nil},
		"upgrade": {v1alpha1.Transition{Kind: v1alpha1.TransitionUpgrade}, actions{Stop, Prove},
			func(seen Observation) bool { return seen.OldPodRuns || seen.LacksUpgrade }, actions{Leave}, actions{Prove}},
		"recovery without templates": {v1alpha1.Transition{Kind: v1alpha1.TransitionRecover}, actions{Stop, Prove}, always, actions{Stop, Prove}, nil},
		"recovery with templates": {v1alpha1.Transition{Kind: v1alpha1.TransitionRecover, ToRevision: "b"}, actions{Stop, Prove},
			func(seen Observation) bool { return seen.OldPodRuns || seen.ScaledToZero }, actions{Stop, Prove}, actions{Prove}},
		"rotation": {v1alpha1.Transition{Kind: v1alpha1.TransitionRotate}, actions{RegisterKey, Stop, Prove}, always, actions{RegisterKey, Stop, Prove}, nil},
		"resync": {v1alpha1.Transition{Kind: resync, Resync: &v1alpha1.ResyncRequest{}}, actions{ReplaceData, Prove},
			func(seen Observation) bool { return seen.OldPodRuns && seen.PodReady && !seen.ScaledToZero }, actions{Cancel}, actions{ReplaceData, Prove}},
		"resync with new data": {v1alpha1.Transition{Kind: resync, Resync: &v1alpha1.ResyncRequest{Replaced: true}},
			actions{ReplaceData, Prove}, always, actions{ReplaceData, Prove}, nil},
		"resync that returns to the previous data": {v1alpha1.Transition{Kind: resync, Resync: &v1alpha1.ResyncRequest{Conclusion: "Revert"}},
			actions{ReplaceData, Prove}, always, actions{ReplaceData, Prove}, nil},
		"handover": {v1alpha1.Transition{Kind: handover}, actions{ReleaseKey, TransferKey, Prove},
			oldPodRuns, actions{Cancel}, actions{ReleaseKey, TransferKey, Prove}},
		"handover of a released key": {v1alpha1.Transition{Kind: handover, MinSigningHeight: 9}, actions{TransferKey, Prove},
			oldPodRuns, actions{Cancel}, actions{TransferKey, Prove}},
		"arrival": {v1alpha1.Transition{Kind: handover, Side: "in", MinSigningHeight: 9}, actions{Stop, TransferKey, Prove},
			oldPodRuns, actions{AskUser}, actions{TransferKey, Prove}},
		"move": {v1alpha1.Transition{Kind: handover, ToCluster: "b"}, actions{ReleaseKey, TransferKey, Prove},
			oldPodRuns, actions{Cancel}, actions{ReleaseKey, TransferKey, Prove}},
		"move of a released key": {v1alpha1.Transition{Kind: handover, ToCluster: "b", Side: "in", MinSigningHeight: 9},
			actions{TransferKey, Prove}, always, actions{TransferKey, Prove}, nil},
	} {
		for _, seen := range everyObservation() {
			want := c.started
			switch {
			case !seen.Resumed:
				want = c.own
			case c.isUnstarted(seen):
				want = c.unstarted
			}
			require.Equal(t, want, path(t, c.record, seen), "%s: %+v", name, seen)
		}
	}
}
