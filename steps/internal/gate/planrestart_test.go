package gate

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// jailer jails whoever misses more blocks than these.
type jailer struct {
	chain.Adapter
	blocks int64
	err    error
}

func (j jailer) MissableBlocks(context.Context, chain.Identity) (int64, error) {
	return j.blocks, j.err
}

// readyAfter returns a pod that became ready so long after the start of its node.
func readyAfter(duration time.Duration) *corev1.Pod {
	started := time.Now().Add(-48 * time.Hour)
	return &corev1.Pod{
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}},
		Status: corev1.PodStatus{
			Phase:      corev1.PodRunning,
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(started.Add(duration))}},
			ContainerStatuses: []corev1.ContainerStatus{
				{Name: "node", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(started)}}},
			},
		},
	}
}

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
		"may miss enough":                   {adapter: jailer{blocks: 50}, who: signs, deadline: 28},
		"may miss very many":                {adapter: jailer{blocks: 5000}, who: signs, deadline: 4978},
		"may miss just enough":              {adapter: jailer{blocks: 15}, who: signs, deadline: 15},
		"has missed too many of late":       {adapter: jailer{blocks: 9}, who: signs, refused: "a restart could get validator-0 jailed: it may miss only 9 blocks, about 9 s, and a restart takes up to 15s"},
		"has started slowly":                {adapter: jailer{blocks: 50}, who: signs, pod: readyAfter(111 * time.Second), refused: "a restart takes up to 1m51s"},
		"was unready a day after its start": {adapter: jailer{blocks: 50}, who: signs, pod: readyAfter(24 * time.Hour), deadline: 28},
		"does not sign anyway":              {adapter: jailer{blocks: 9}, who: silent},
		"was about to sign again":           {adapter: jailer{blocks: 50}, who: silent, pod: &corev1.Pod{}, deadline: 28},
		"a chain that jails none":           {adapter: struct{ chain.Adapter }{}, who: signs},
		"a chain that does not report":      {adapter: jailer{err: errors.New("not found")}, who: signs},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{Log: slog.New(slog.DiscardHandler)}
			s.Adapter = c.adapter
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload.StatefulSet = "validator"
			s.Network = n
			g := &Gate{session: s}
			k := &census.Census{Height: 10, BlockInterval: time.Second, NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(n)},
				Commits: []chain.Commit{{Height: 9, Votes: map[string]chain.Vote{signs: chain.VoteForBlock, silent: chain.VoteAbsent}}}}
			v := census.Validator{Identity: chain.Identity{Address: c.who}, SetEntry: &chain.SetMember{Address: c.who, Power: 1}, Pod: c.pod}
			restart := NewTransition(v1alpha1.TransitionRestart, k.Height, workload.NodeState{})
			err := g.CheckJailRisk(t.Context(), k, v, restart)
			if c.refused != "" {
				require.True(t, fault.HasCode(err, fault.Refused))
				require.ErrorContains(t, err, c.refused)
				return
			}
			require.NoError(t, err)
			after := func(blocks int64) bool {
				return g.IsJailNear(&census.Census{Height: k.Height + blocks, BlockInterval: time.Second}, &v, restart)
			}
			require.False(t, after(c.deadline))
			require.Equal(t, c.deadline > 0, after(cmp.Or(c.deadline, 1e6)+1))
			restart.ToRevision = "new"
			require.Equal(t, c.deadline == 15, g.CheckJailRisk(t.Context(), k, v, restart) != nil, "a new template needs the blocks of two restarts")
			require.Equal(t, c.deadline > 15, after(c.deadline), "a rollback needs a larger reserve")
			restart.Kind = v1alpha1.TransitionRollback
			require.False(t, after(1e6), "nothing follows a rollback")
		})
	}
}

func TestAnOutageDoesNotLiftTheRefusalOfARestart(t *testing.T) {
	t.Parallel()
	container := func(restarts int32, state corev1.ContainerState) corev1.PodStatus {
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "node", RestartCount: restarts, State: state}}}
	}
	exited := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}
	backOff := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	for name, c := range map[string]struct {
		refusedBefore bool
		status        corev1.PodStatus
		refused       bool
	}{
		"silent since the refusal":     {refusedBefore: true, refused: true},
		"crashing since the refusal":   {refusedBefore: true, status: container(1, backOff)},
		"silent before the run":        {},
		"a container after one exit":   {status: container(0, exited), refused: true},
		"a container after many exits": {status: container(3, exited)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{Log: slog.New(slog.DiscardHandler)}
			s.Adapter, s.Network = jailer{blocks: 9}, &v1alpha1.ValidatorNetwork{}
			g := &Gate{session: s}
			check := func(vote chain.Vote, status corev1.PodStatus) error {
				observed := &census.Census{Height: 10, BlockInterval: time.Second, TakenAt: time.Now(), NodeStates: &workload.NodeStates{},
					Commits: []chain.Commit{{Height: 9, Votes: map[string]chain.Vote{"A": vote}}}}
				pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}}, Status: status}
				validator := census.Validator{Identity: chain.Identity{Address: "A"}, SetEntry: &chain.SetMember{Address: "A", Power: 1}, Pod: pod}
				return g.CheckJailRisk(t.Context(), observed, validator, NewTransition(v1alpha1.TransitionRestart, observed.Height, workload.NodeState{}))
			}
			if c.refusedBefore {
				require.Error(t, check(chain.VoteForBlock, corev1.PodStatus{}))
			}
			require.Equal(t, c.refused, fault.HasCode(check(chain.VoteAbsent, c.status), fault.Refused))
		})
	}
}

func TestTheExpectedOutageFitsTheCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		grace, configured, missedBefore int64 // seconds, which are blocks
		preStop                         bool
		refused                         string
		shortened                       int64
	}{
		"a short grace period":                 {grace: 10},
		"a usual grace period is shortened":    {grace: 60, shortened: 15},
		"a long grace period":                  {grace: 300, refused: "a restart takes up to 5m0s"},
		"a grace period for a hook":            {grace: 60, preStop: true, refused: "a restart takes up to 1m0s"},
		"a long grace period that is not used": {grace: 300, configured: 30, shortened: 30},
		"a slow cluster":                       {grace: 20, configured: 90, refused: "a restart takes up to 1m30s"},
		"an earlier restart was slow":          {grace: 20, missedBefore: 55, refused: "a restart takes up to 55s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{Log: slog.New(slog.DiscardHandler)}
			s.Adapter, s.Network = jailer{blocks: 50}, &v1alpha1.ValidatorNetwork{}
			s.Network.Spec.Safety.RestartSeconds = int32(c.configured)
			k := &census.Census{Height: 100, BlockInterval: time.Second, NodeStates: &workload.NodeStates{},
				Commits: []chain.Commit{{Height: 99, Votes: map[string]chain.Vote{"A": chain.VoteForBlock}}}}
			pod := &corev1.Pod{Spec: corev1.PodSpec{TerminationGracePeriodSeconds: &c.grace, Containers: []corev1.Container{{Name: "node"}}}}
			if c.preStop {
				pod.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{}}
			}
			g, v := &Gate{session: s, LastCensus: k}, census.Validator{Identity: chain.Identity{Address: "A"}, SetEntry: &chain.SetMember{Address: "A", Power: 1}, Pod: pod}
			g.RecordRestartDuration(k, &v, &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, Height: 98 - c.missedBefore, JailHeight: 200, Pod: "earlier"})
			restart := NewTransition(v1alpha1.TransitionRestart, k.Height, workload.NodeState{})
			err := g.CheckJailRisk(t.Context(), k, v, restart)
			if c.refused != "" {
				require.ErrorContains(t, err, c.refused)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.shortened, g.graceSeconds(pod, restart))
		})
	}
}

func TestAnUpgradeRemembersTheLastProvenRevision(t *testing.T) {
	t.Parallel()
	n, u := &v1alpha1.ValidatorNetwork{}, &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: {PodRevision: "untried", Pod: &corev1.Pod{}}}}
	require.Equal(t, "untried", NewSupersedingTransition(n, u, 0, v1alpha1.TransitionUpgrade, 10).FromRevision)
	network.SetTransition(n, 0, &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "proven", ToRevision: "untried"})
	upgrade := NewSupersedingTransition(n, u, 0, v1alpha1.TransitionUpgrade, 10)
	require.Equal(t, "proven", upgrade.FromRevision)
	network.SetTransition(n, 0, upgrade)
	require.Equal(t, upgrade, NewSupersedingTransition(n, u, 0, v1alpha1.TransitionUpgrade, 10), "a resumed run")
}
