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
		"the chain has halted":    {signing: 4, lastBlock: steptest.LongAgo},
		"no validator has signed": {},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.LastBlock = c.lastBlock
			g := restart.New(f.Session(t), steptest.Patience)
			_, err := g.Census(t.Context())
			require.NoError(t, err)
			time.Sleep(c.age) // virtual time
			w := waiter{deployment: &deployment{gate: g}, counted: action{signing: c.signing}}
			require.Equal(t, c.want, w.othersSign())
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
			f.Validators[0].Isolated, f.Validators[0].Signs = true, steptest.Never
			s := f.Session(t)
			units, err := s.Workload.List(t.Context())
			require.NoError(t, err)
			d := &deployment{s: s, gate: restart.New(s, steptest.Patience), proof: gate.NewProof(s, steptest.Patience)}
			d.record.Height = steptest.Height
			w := waiter{deployment: d, stopped: c.stopped, effects: &gate.Effects{}}
			outcome, err := w.prove(t.Context(), &Facts{Units: units, Outside: c.outside}, nil)
			require.NoError(t, err)
			require.False(t, outcome.Done)
			require.Equal(t, c.want, d.gate.Reconnecting(), outcome.Waiting)
		})
	}
}
