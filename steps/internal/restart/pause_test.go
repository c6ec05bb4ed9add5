package restart

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// runPausedRoll runs a subtest on three validators whose chain is paused for the restart of one validator with the
// template "new". The validators with lower ordinals already run that template.
func runPausedRoll(t *testing.T, name string, restarted int, test func(*testing.T, *steptest.Fake)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := steptest.New(3)
			f.LastBlock = steptest.StartHeight
			for ordinal, v := range f.Validators {
				v.TemplateRevision = "new"
				if ordinal <= restarted {
					v.PodRevision = "new"
				}
			}
			trial := f.RecordRestart(restarted)
			trial.FromRevision, trial.Height, trial.Pause = steptest.Revision, steptest.StartHeight, true
			test(t, f)
		})
	})
}

// resumeOnceConnected lets the chain resume when every node has a peer. A new pod has peers if connects returns true.
func resumeOnceConnected(f *steptest.Fake, connects func(*steptest.Validator) bool) {
	f.AfterRecreate = func(v *steptest.Validator) {
		v.HasNoPeers = !connects(v)
		if !slices.ContainsFunc(f.Validators, func(v *steptest.Validator) bool { return v.HasNoPeers }) {
			f.LastBlock = 0
		}
	}
}

func TestAPauseRedialsANodeThatAlreadyRunsTheTemplate(t *testing.T) {
	t.Parallel()
	for name, revision := range map[string]string{"in a shared StatefulSet": "new", "in its own StatefulSet": "new-1"} {
		runPausedRoll(t, name, 2, func(t *testing.T, f *steptest.Fake) {
			v := f.Validators[1]
			v.HasNoPeers, v.PodRevision, v.TemplateRevision = true, revision, revision
			if revision != "new" {
				network.AcceptRollout(f.Network, []string{"new", revision}, false)
			}
			resumeOnceConnected(f, func(*steptest.Validator) bool { return true })
			g := runnerOn(t, f)
			require.NoError(t, g.VerifyOrRollBack(t.Context(), roster.Ordinals{2}, nil))
			require.Equal(t, []string{"1 " + revision}, f.DeletedPods)
			require.Nil(t, g.PendingTransition(1))
			require.Nil(t, g.PendingTransition(2))
		})
	}
}

func TestAPauseRedialsNoNodeWithThePreviousTemplateBeforeTheRollback(t *testing.T) {
	t.Parallel()
	runPausedRoll(t, "the last node is cut off", 0, func(t *testing.T, f *steptest.Fake) {
		f.Validators[2].HasNoPeers = true
		resumeOnceConnected(f, func(*steptest.Validator) bool { return true })
		require.ErrorIs(t, runnerOn(t, f).VerifyOrRollBack(t.Context(), roster.Ordinals{0}, nil), ErrRolledBack)
		require.Equal(t, []string{"0 new", "0 new", "0 first"}, f.DeletedPods[:3])
	})
}

func TestATemplateThatIsolatesItsNodeRestartsNoOtherValidator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		restarted int
		isLine    bool
		deleted   []string
	}{
		"first":                      {0, false, []string{"0 new", "0 new", "0 first"}},
		"second":                     {1, false, []string{"1 new", "1 new", "1 first"}},
		"second, and the only relay": {1, true, []string{"1 new", "1 new", "1 first"}},
		"third":                      {2, false, []string{"2 new", "2 new", "2 first"}},
	} {
		runPausedRoll(t, name, c.restarted, func(t *testing.T, f *steptest.Fake) {
			resumeOnceConnected(f, func(v *steptest.Validator) bool { return v.PodRevision == steptest.Revision })
			g := runnerOn(t, f)
			f.Change(func() { f.IsLine, f.Validators[c.restarted].HasNoPeers = c.isLine, true })
			require.ErrorIs(t, g.VerifyOrRollBack(t.Context(), roster.Ordinals{c.restarted}, nil), ErrRolledBack)
			require.Equal(t, c.deleted, f.DeletedPods)
		})
	}
}

func TestAPauseThatOtherNodesProlongReportsTheDiagnosis(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cutOff        int
		isTrial       bool
		cause, advice string
	}{
		"another node, after a rollback":   {1, true, "no peer is connected on validator-1", "rollcall recover"},
		"another node, without a template": {1, false, "no peer is connected on validator-1", "rollcall recover"},
		"the restarted node":               {2, true, "blocks did not resume", "rollcall resync validator-2"},
	} {
		runPausedRoll(t, name, 2, func(t *testing.T, f *steptest.Fake) {
			f.Validators[c.cutOff].HasNoPeers = true
			if !c.isTrial {
				network.EnsureRosterEntry(f.Network, 2).Transition.FromRevision = "new"
			}
			err := runnerOn(t, f).VerifyOrRollBack(t.Context(), roster.Ordinals{2}, nil)
			require.Equal(t, fault.TimedOut, fault.CodeOf(err), "%v", err)
			require.ErrorContains(t, err, c.cause)
			require.Contains(t, fault.Describe(err).Next, c.advice)
		})
	}
}
