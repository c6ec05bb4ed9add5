package gate

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// gateOn returns a gate that has taken a census.
func gateOn(t *testing.T, f *steptest.Fake, names ...string) *Gate {
	t.Helper()
	g := New(f.Session(t, names...), steptest.Patience)
	_, err := g.Decide(t.Context())
	require.NoError(t, err)
	return g
}

// restarted records a restart that has replaced an earlier pod of the validator.
func restarted(f *steptest.Fake, ordinal int) *v1alpha1.Transition {
	t := Start(v1alpha1.TransitionRestart, steptest.Height-20, f.Validators[ordinal].Unit)
	t.Pod, t.ToKey = "earlier", steptest.Address(ordinal)
	network.Ensure(f.Network, ordinal).Transition = t
	return t
}

func TestWhatAProofLacks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*steptest.Validator)
		blocks int // since the pod was first seen
		want   string
	}{
		"enough signatures":         {blocks: 4},
		"one signature too few":     {blocks: 3, want: "to sign 3 blocks in a row (2 so far)"},
		"no pod":                    {change: func(v *steptest.Validator) { v.Pod = nil }, want: "to get a new pod"},
		"the previous pod":          {change: func(v *steptest.Validator) { v.Pod.UID = "earlier" }, want: "to get a new pod"},
		"a crash":                   {change: (*steptest.Validator).Crash, want: "to be ready: pod validator-0, container node: CrashLoopBackOff"},
		"a member that catches up":  {change: func(v *steptest.Validator) { v.CatchingUp = true }, blocks: 4, want: "to be synced"},
		"a synced jailed validator": {change: func(v *steptest.Validator) { v.Status = chain.Jailed }},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			if c.change != nil {
				c.change(f.Validators[0])
			}
			g := gateOn(t, f)
			p := NewProof(g.s, g.Patience)
			require.NoError(t, p.Watch(t.Context(), g.Last.Units, roster.Ordinals{0}))
			p.Missing(g.Last, 0, "earlier", 0)
			time.Sleep(time.Duration(c.blocks) * time.Second)
			later, err := g.Census(t.Context())
			require.NoError(t, err)
			got := p.Missing(later, 0, "earlier", 0)
			require.Equal(t, c.want == "", got == "", got)
			require.Contains(t, got, c.want)
		})
	}
}

func TestTheSignaturesOfAMemberStandInForItsNodesResponse(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "not queried", func(t *testing.T, f *steptest.Fake) {
		g := gateOn(t, f)
		g.Last.Get(0).Node = nil
		require.Contains(t, NewProof(g.s, g.Patience).Missing(g.Last, 0, "earlier", 0), "to sign")
	})
}

func TestTheBlocksThatRemainUntilJailing(t *testing.T) {
	t.Parallel()
	for height, want := range map[int64]string{48: " (2 blocks remain until the chain jails it)", 49: " (1 block remains until the chain jails it)", 50: ""} {
		require.Equal(t, want, Remaining(&v1alpha1.Transition{JailHeight: 50}, height))
	}
}

func TestHowAProofEnds(t *testing.T) {
	t.Parallel()
	errAborted := errors.New("aborted")
	halt := func(f *steptest.Fake) { f.LastBlock = steptest.LongAgo }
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
			options: ProofOptions{More: func(context.Context) (map[int]*v1alpha1.Transition, error) { return nil, errAborted }},
		},
		"it does not sign": {change: func(f *steptest.Fake) { f.Validators[0].Signs = steptest.Never }, text: "to sign 3 blocks", after: 10 * time.Minute},
		"a member has lost its pod": {
			change: func(f *steptest.Fake) { f.Validators[0].Pod, f.Validators[0].Asked = nil, false }, text: "to get a new pod", after: 10 * time.Minute,
		},
		"it was removed": {
			change: func(f *steptest.Fake) { v := f.Validators[0]; v.Pod, v.Asked, v.Status = nil, false, chain.Unstaking }, before: time.Second,
		},
		"no node responds": {
			change: func(f *steptest.Fake) {
				for _, v := range f.Validators {
					v.Down = true
				}
			}, is: ErrInconclusive, text: "not proven yet", after: 10 * time.Minute,
		},
		"the chain is halted":                   {change: halt, is: ErrInconclusive, text: "the chain is halted", after: haltPatience, before: 4 * time.Minute},
		"the chain is halted for a later run":   {change: halt, inherited: true, is: ErrInconclusive, text: "the chain is halted", before: haltPatience},
		"an upgrade may need the lock":          {change: func(f *steptest.Fake) { halt(f); f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2"}} }, is: ErrInconclusive, text: "the chain is halted", before: haltPatience},
		"the pod crashes on a halted chain":     {change: func(f *steptest.Fake) { halt(f); f.Validators[0].Crash() }, text: "CrashLoopBackOff", before: 4 * time.Minute},
		"the caller ends the wait":              {change: halt, options: ProofOptions{Abort: func(context.Context, Poll) error { return errAborted }}, is: errAborted, text: "aborted", before: time.Minute},
		"the caller's rules replace the gate's": {change: halt, options: ProofOptions{Abort: func(context.Context, Poll) error { return nil }}, is: ErrInconclusive, text: "timed out", after: 10 * time.Minute},
		"it runs with its previous settings": {
			change: func(f *steptest.Fake) {
				f.Validators[0].Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: ExitSettings}
			}, is: ErrPreviousSettings, text: "changed settings", before: 10 * time.Second,
		},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			restarted(f, 0)
			c.change(f)
			g, began := New(f.Session(t), steptest.Patience), time.Now()
			g.Inherited = c.inherited
			_, left, err := g.Prove(t.Context(), roster.Ordinals{0}, c.options)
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
	const upgraded = steptest.Height - 10
	for name, c := range map[string]struct {
		stop   func(*steptest.Validator)
		yields bool
	}{
		"the node has halted at the height": {func(v *steptest.Validator) { v.StuckAt = upgraded }, true},
		"the node exits":                    {(*steptest.Validator).Crash, true},
		"the node is still catching up":     {func(v *steptest.Validator) { v.StuckAt = upgraded - 5 }, false},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.External, f.UpgradedAt, f.Network.Spec.Upgrades = 100*steptest.Power, upgraded, []v1alpha1.UpgradeSpec{{Name: "v2"}}
			for _, v := range f.Validators {
				v.CatchingUp, v.Signs = true, steptest.Never
			}
			restarted(f, 0)
			restarted(f, 1)
			c.stop(f.Validators[0])
			s := f.Session(t)
			s.Witnesses = []census.Witness{{Number: 1, Endpoint: steptest.Witness}}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, _, err := New(s, steptest.Patience).Prove(ctx, roster.Ordinals{0, 1}, ProofOptions{})
			require.Equal(t, c.yields, errors.Is(err, ErrInconclusive) && fault.Is(err, fault.TimedOut) && ctx.Err() == nil, "%v", err)
		})
	}
}

func TestOnlyASecretWithoutThePrivateKeyMakesAPodKeyless(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ remote, ready, want bool }{
		"the key was removed": {remote: true, want: true}, "the key is there": {}, "the pod has started with the key": {remote: true, ready: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			restarted(f, 0)
			v := f.Validators[0]
			if v.Remote = c.remote; !c.ready {
				v.Unready()
			}
			require.Equal(t, c.want, (&prover{Gate: gateOn(t, f)}).keyless(t.Context(), 0, v.Pod))
		})
	}
}
