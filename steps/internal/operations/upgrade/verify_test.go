package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestATimedOutUpgradeConcludesOnlyOnCurrentSignatures(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		signing   int
		age       time.Duration
		lastBlock int64
		want      bool
	}{
		"a few polls have failed": {signing: 4, age: 5 * time.Second, want: true},
		"no node responds":        {signing: 4, age: time.Minute},
		"the chain has halted":    {signing: 4, lastBlock: steptest.LongPastHeight},
		"no validator has signed": {},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.LastBlock = c.lastBlock
			g := restart.New(f.Session(t), steptest.DefaultTimeouts)
			_, err := g.TakeCensus(t.Context())
			require.NoError(t, err)
			time.Sleep(c.age) // virtual time
			w := actionWaiter{upgradeRun: &upgradeRun{runner: g}, lastSignatureCheck: nextAction{signingCount: c.signing}}
			require.Equal(t, c.want, w.areUpgradedValidatorsSigning())
		})
	}
}

func TestAnUpgradeReconnectsABystanderOnlyOnAHaltedChain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ stopped, outside, want bool }{
		"no halt is suspected":             {},
		"the chain is halted":              {stopped: true, want: true},
		"a witness reports further blocks": {stopped: true, outside: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].HasNoPeers, f.Validators[0].Signs = true, steptest.NeverSigns
			s := f.Session(t)
			units, err := s.Workload.List(t.Context())
			require.NoError(t, err)
			d := &upgradeRun{session: s, runner: restart.New(s, steptest.DefaultTimeouts), verifier: gate.NewVerifier(s, steptest.DefaultTimeouts)}
			d.record.Height = steptest.StartHeight
			w := actionWaiter{upgradeRun: d, getsNoBlocks: c.stopped, podActions: &gate.PodActions{}}
			outcome, err := w.verifyUpgradedNodes(t.Context(), &Observation{NodeStates: units, FromExternalNode: c.outside}, nil)
			require.NoError(t, err)
			require.False(t, outcome.Done)
			require.Equal(t, c.want, d.runner.IsReconnecting(), outcome.WaitingFor)
		})
	}
}
