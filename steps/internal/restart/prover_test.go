package restart

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// gateOn returns a gate that has taken a census.
func runnerOn(t *testing.T, f *steptest.Fake, names ...string) *Runner {
	t.Helper()
	g := New(f.Session(t, names...), steptest.DefaultTimeouts)
	_, err := g.TakeCensusWithPeers(t.Context())
	require.NoError(t, err)
	return g
}

// fakeHistory answers with one hash for every block, except on a node that has pruned its blocks.
type fakeHistory struct {
	chain.Adapter
	hash   string
	err    error
	pruned chain.Endpoint
}

func (h fakeHistory) BlockHash(_ context.Context, e chain.Endpoint, _ int64) (string, time.Time, error) {
	if e == h.pruned {
		return "", time.Time{}, chain.PrunedError{}
	}
	return h.hash, time.Time{}, h.err
}

func TestOnlyTheSameHistoryProvesARestart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		history fakeHistory
		proven  bool
	}{
		"the same block":           {fakeHistory{hash: "AA"}, true},
		"another block":            {fakeHistory{hash: "BB"}, false},
		"no answer":                {fakeHistory{err: errors.New("connection refused")}, false},
		"every node has pruned it": {fakeHistory{err: chain.PrunedError{}}, true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0).Before = &v1alpha1.Baseline{BlockHeight: 10, BlockHash: "AA"}
			g := runnerOn(t, f)
			c.history.Adapter, c.history.pruned = g.session.Adapter, census.Endpoint(f.Network, 0)
			var log strings.Builder
			g.session.Adapter, g.session.Log = c.history, slog.New(slog.NewTextHandler(&log, nil))
			proof := g.Prove(t.Context(), roster.Ordinals{0}, ProofOptions{})
			proven, err := proof.Proven, proof.Err
			require.Equal(t, c.proven, len(proven) == 1, err)
			require.Equal(t, c.proven && c.history.hash == "", strings.Contains(log.String(), "cannot check"), log.String())
			require.Equal(t, c.history.hash == "BB", errors.Is(err, gate.ErrOtherHistory), err)
		})
	}
}

func TestHowAProofEnds(t *testing.T) {
	t.Parallel()
	errAborted := errors.New("aborted")
	halt := func(f *steptest.Fake) { f.LastBlock = steptest.LongPastHeight }
	for name, c := range map[string]struct {
		change        func(*steptest.Fake)
		options       ProofOptions
		inherited     bool
		is            error  // in the error
		text          string // in the error; empty for a proof
		after, before time.Duration
	}{
		"it signs": {change: func(*steptest.Fake) {}, before: 10 * time.Second},
		"no restart joins on a running chain": {
			change: func(*steptest.Fake) {}, before: 10 * time.Second,
			options: ProofOptions{MoreRestarts: func(context.Context) (map[int]*v1alpha1.Transition, error) { return nil, errAborted }},
		},
		"it does not sign": {change: func(f *steptest.Fake) { f.Validators[0].Signs = steptest.NeverSigns }, text: "to sign 3 blocks", after: 10 * time.Minute},
		"a member has lost its pod": {
			change: func(f *steptest.Fake) { f.Validators[0].Pod, f.Validators[0].ExpectsPod = nil, false }, text: "to get a new pod", after: 10 * time.Minute,
		},
		"it was removed": {
			change: func(f *steptest.Fake) {
				v := f.Validators[0]
				v.Pod, v.ExpectsPod, v.Status = nil, false, chain.Unstaking
			}, before: time.Second,
		},
		"no node responds": {
			change: func(f *steptest.Fake) {
				for _, v := range f.Validators {
					v.IsUnreachable = true
				}
			}, is: ErrInconclusive, text: "not proven yet", after: 10 * time.Minute,
		},
		"the chain is halted":                   {change: halt, is: ErrInconclusive, text: "the chain is halted", after: haltTimeout, before: 4 * time.Minute},
		"the chain is halted for a later run":   {change: halt, inherited: true, is: ErrInconclusive, text: "the chain is halted", before: haltTimeout},
		"an upgrade may need the lock":          {change: func(f *steptest.Fake) { halt(f); f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2"}} }, is: ErrInconclusive, text: "the chain is halted", before: haltTimeout},
		"the pod crashes on a halted chain":     {change: func(f *steptest.Fake) { halt(f); f.Validators[0].Crash() }, text: "CrashLoopBackOff", before: 4 * time.Minute},
		"the caller ends the wait":              {change: halt, options: ProofOptions{Abort: func(context.Context, PollState) error { return errAborted }}, is: errAborted, text: "aborted", before: time.Minute},
		"the caller's rules replace the gate's": {change: halt, options: ProofOptions{Abort: func(context.Context, PollState) error { return nil }}, is: ErrInconclusive, text: "timed out", after: 10 * time.Minute},
		"it runs with its previous settings": {
			change: func(f *steptest.Fake) {
				f.Validators[0].Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: nodeapi.ExitCodeBadSettings}
			}, is: gate.ErrPreviousSettings, text: "changed settings", before: 10 * time.Second,
		},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0)
			c.change(f)
			g, began := New(f.Session(t), steptest.DefaultTimeouts), time.Now()
			g.ResumesEarlierRun = c.inherited
			proof := g.Prove(t.Context(), roster.Ordinals{0}, c.options)
			left, err := proof.Unproven, proof.Err
			if c.text == "" {
				require.NoError(t, err)
				require.Empty(t, left)
			} else {
				require.ErrorContains(t, err, c.text)
			}
			if c.is != nil {
				require.ErrorIs(t, err, c.is)
			} else {
				require.NotErrorIs(t, err, ErrInconclusive)
			}
			require.GreaterOrEqual(t, time.Since(began), c.after)
			require.True(t, c.before == 0 || time.Since(began) < c.before, "it took %s", time.Since(began))
		})
	}
}

func TestAProofYieldsToAnUpgradeThatHasStoppedOneNodeOfItsBatch(t *testing.T) {
	t.Parallel()
	const upgraded = steptest.StartHeight - 10
	for name, c := range map[string]struct {
		stop   func(*steptest.Validator)
		yields bool
	}{
		"the node has halted at the height": {func(v *steptest.Validator) { v.StuckAtHeight = upgraded }, true},
		"the node exits":                    {(*steptest.Validator).Crash, true},
		"the node is still catching up":     {func(v *steptest.Validator) { v.StuckAtHeight = upgraded - 5 }, false},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.ExternalPower, f.UpgradeHeight, f.Network.Spec.Upgrades = 100*steptest.VotingPower, upgraded, []v1alpha1.UpgradeSpec{{Name: "v2"}}
			for _, v := range f.Validators {
				v.CatchingUp, v.Signs = true, steptest.NeverSigns
			}
			f.RecordRestart(0)
			f.RecordRestart(1)
			c.stop(f.Validators[0])
			s := f.Session(t)
			s.Witnesses = []census.Witness{{Number: 1, Endpoint: steptest.ObserverEndpoint}}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			err := New(s, steptest.DefaultTimeouts).Prove(ctx, roster.Ordinals{0, 1}, ProofOptions{}).Err
			require.Equal(t, c.yields, errors.Is(err, ErrInconclusive) && fault.HasCode(err, fault.TimedOut) && ctx.Err() == nil, "%v", err)
		})
	}
}

func TestOnlyASecretWithoutThePrivateKeyMakesAPodKeyless(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ remote, ready, want bool }{
		"the key was removed": {remote: true, want: true}, "the key is there": {}, "the pod has started with the key": {remote: true, ready: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0)
			v := f.Validators[0]
			v.HasRemoteSigner = c.remote
			if !c.ready {
				v.MakeUnready()
			}
			require.Equal(t, c.want, (&prover{Runner: runnerOn(t, f)}).lacksPrivateKey(t.Context(), 0, v.Pod))
		})
	}
}
