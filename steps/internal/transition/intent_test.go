package transition

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// jailer jails whoever misses more blocks than these.
type jailer struct {
	chain.Adapter
	blocks int64
	err    error
}

func (j jailer) MayMiss(context.Context, chain.Identity) (int64, error) { return j.blocks, j.err }

func TestNoValidatorIsRestartedIntoJail(t *testing.T) {
	t.Parallel()
	const signs, silent = "A", "B"
	for name, c := range map[string]struct {
		adapter  chain.Adapter
		who      string
		pod      *corev1.Pod
		refused  string
		deadline int64 // blocks after which a validator that does not sign fails; 0 for never
	}{
		"may miss enough":              {adapter: jailer{blocks: 50}, who: signs, deadline: 28},
		"may miss very many":           {adapter: jailer{blocks: 5000}, who: signs, deadline: 4978},
		"may miss just enough":         {adapter: jailer{blocks: 15}, who: signs, deadline: 15},
		"has missed too many of late":  {adapter: jailer{blocks: 9}, who: signs, refused: "a restart could get validator 0 jailed: it may miss only 9 blocks, about 9 s, and a restart takes up to 15s"},
		"does not sign anyway":         {adapter: jailer{blocks: 9}, who: silent},
		"was about to sign again":      {adapter: jailer{blocks: 50}, who: silent, pod: &corev1.Pod{}, deadline: 28},
		"a chain that jails none":      {adapter: struct{ chain.Adapter }{}, who: signs},
		"a chain that does not report": {adapter: jailer{err: errors.New("not found")}, who: signs},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{Log: slog.New(slog.DiscardHandler)}
			s.Adapter = c.adapter
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload.StatefulSet = "validator"
			k := &census.Census{Height: 10, Interval: time.Second, Units: &workload.Units{Order: workload.OrderOf(n)},
				Commits: []chain.Commit{{Height: 9, Votes: map[string]chain.Vote{signs: chain.ForBlock, silent: chain.Absent}}}}
			v := census.Validator{Identity: chain.Identity{Address: c.who}, Member: &chain.Member{Address: c.who, Power: 1}, Pod: c.pod}
			restart := Start(v1alpha1.TransitionRestart, k.Height, workload.Unit{})
			err := CheckJailRisk(t.Context(), s, k, v, restart)
			if c.refused != "" {
				require.True(t, fault.Is(err, fault.Refused))
				require.ErrorContains(t, err, c.refused)
				return
			}
			require.NoError(t, err)
			after := func(blocks int64) bool {
				return jailIsNear(&census.Census{Height: k.Height + blocks, Interval: time.Second}, &v, restart)
			}
			require.False(t, after(c.deadline))
			require.Equal(t, c.deadline > 0, after(cmp.Or(c.deadline, 1e6)+1))
			restart.ToRevision = "new"
			require.Equal(t, c.deadline == 15, CheckJailRisk(t.Context(), s, k, v, restart) != nil, "a new template needs the blocks of two restarts")
			require.Equal(t, c.deadline > 15, after(c.deadline), "a rollback needs a larger reserve")
			restart.Kind = v1alpha1.TransitionRollback
			require.False(t, after(1e6), "nothing follows a rollback")
		})
	}
}
