package gate

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhatAStartShowsAboutTheData(t *testing.T) {
	t.Parallel()
	const line = "INF ABCI Replay Blocks storeHeight="
	for name, c := range map[string]struct {
		before int64
		log    string
		status *chain.Node
		want   survival
	}{
		"nothing yet":                        {100, "", nil, notStarted},
		"the log precedes the migration":     {100, line + "100", nil, kept},
		"a rollback by one block":            {100, line + "99", nil, kept},
		"a node that has caught up again":    {100, line + "0", &chain.Node{Height: 105}, lost},
		"an older snapshot":                  {100, "", &chain.Node{Height: 50}, lost},
		"an unknown height and no block":     {1, "", &chain.Node{}, lost},
		"a young chain without the log line": {100, "", &chain.Node{Height: 100}, caughtUp},
		"more blocks than a node can sync":   {1e6, "", &chain.Node{Height: 1e6}, kept},
		"possibly a state sync":              {1e6, "", &chain.Node{Height: 1e6, Earliest: 1e6 - 50}, caughtUp},
	} {
		got, _ := judgeSurvival(c.before, c.log, c.status, 10*time.Second)
		require.Equal(t, c.want, got, name)
	}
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
		return "", time.Time{}, chain.Pruned{}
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
		"every node has pruned it": {fakeHistory{err: chain.Pruned{}}, true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			restarted(f, 0).Before = &v1alpha1.Baseline{BlockHeight: 10, BlockHash: "AA"}
			g := gateOn(t, f)
			c.history.Adapter, c.history.pruned = g.s.Adapter, census.Endpoint(f.Network, 0)
			var log strings.Builder
			g.s.Adapter, g.s.Log = c.history, slog.New(slog.NewTextHandler(&log, nil))
			proven, _, err := g.Prove(t.Context(), roster.Ordinals{0}, ProofOptions{})
			require.Equal(t, c.proven, len(proven) == 1, err)
			require.Equal(t, c.proven && c.history.hash == "", strings.Contains(log.String(), "cannot check"), log.String())
			require.Equal(t, c.history.hash == "BB", errors.Is(err, errOtherHistory), err)
		})
	}
}

func TestATrialLastsUntilItsPodWasReadyLongEnough(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "longer than the limit of a proof", func(t *testing.T, f *steptest.Fake) {
		restarted(f, 0).TrialSeconds = 900
		f.Validators[0].Pod.Status.Conditions[0].LastTransitionTime = metav1.Now()
		began := time.Now()
		require.NoError(t, gateOn(t, f).Conclude(t.Context(), roster.Ordinals{0}, nil))
		require.InDelta(t, 901, time.Since(began).Seconds(), 1)
	})
}

func TestTheLengthOfATrial(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "minReadySeconds applies to every node", func(t *testing.T, f *steptest.Fake) {
		f.Validators[0].MinReadySeconds, f.Network.Spec.Safety.TrialSeconds = 30, 200
		g := gateOn(t, f)
		for first, want := range map[bool]int32{true: 200, false: 30} {
			var transition v1alpha1.Transition
			require.NoError(t, SetTrial(t.Context(), g.s, g.Last.Units, 0, &transition, first))
			require.Equal(t, want, transition.TrialSeconds)
		}
	})
}

func TestTheRemedyOfAFailedRestart(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a tag that has moved", func(t *testing.T, f *steptest.Fake) {
		v := f.Validators[0]
		restarted(f, 0).Before = &v1alpha1.Baseline{Image: v.Image, ImageID: "chain@sha256:aa"}
		v.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", ImageID: "chain@sha256:bb"}}
		require.Contains(t, gateOn(t, f).remedy(t.Context(), roster.Ordinals{0}, nil).String(), "set image statefulset/validator node=chain@sha256:aa")
	})
	steptest.Run(t, "a jailing", func(t *testing.T, f *steptest.Fake) {
		restarted(f, 0).JailHeight, f.Validators[0].Status = steptest.Height+30, chain.Jailed
		err := gateOn(t, f).stallRollback(t.Context(), roster.Ordinals{0}, nil, errors.New("a crash"), errors.New("a crash"))
		require.ErrorContains(t, err, "the chain has jailed it")
		require.ErrorContains(t, err, "kubectl rollcall unjail validator-0")
		require.NotContains(t, err.Error(), "remain")
	})
}
