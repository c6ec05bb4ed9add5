package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestHowFarAnUpgradeIs(t *testing.T) {
	t.Parallel()
	v2 := chain.Upgrade{Name: "v2", Height: 5000}
	for name, c := range map[string]struct {
		next Upcoming
		away time.Duration
		says string
	}{
		"days away":      {Upcoming{Upgrade: v2, Head: 1400, Interval: time.Minute}, 60 * time.Hour, `upgrade "v2" at height 5000, in 3600 blocks, about 60.0 h`},
		"the next block": {Upcoming{Upgrade: v2, Head: 4999, Interval: time.Second}, time.Second, `upgrade "v2" at height 5000, in 1 block, about 1 s`},
		"there":          {Upcoming{Upgrade: v2, Head: 5000, Interval: time.Second}, 0, `upgrade "v2" at height 5000, which the chain has reached`},
		"nobody answers": {Upcoming{Upgrade: v2}, 0, `upgrade "v2" at height 5000, which the chain has reached`},
		"long past":      {Upcoming{Upgrade: v2, Head: 9000, Interval: time.Second}, 0, `upgrade "v2" at height 5000, which the chain has passed`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.away, c.next.Away())
			require.Equal(t, c.says, c.next.String())
		})
	}
}

func TestWhatTheLastRunLeft(t *testing.T) {
	t.Parallel()
	const recorded = `{"operation":"upgrade","rolling":{"ordinals":[0,1],"fresh":true,"upgrade":{"name":"v2","height":5000,"ours":200,"total":200}}}`
	for name, c := range map[string]struct {
		last *v1alpha1.Operation
		want chain.Upgrade
	}{
		"no run before":                {},
		"an upgrade that failed":       {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationFailed, Plan: recorded}, chain.Upgrade{Name: "v2", Height: 5000}},
		"an upgrade that was killed":   {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationRunning, Plan: recorded}, chain.Upgrade{Name: "v2", Height: 5000}},
		"an upgrade that succeeded":    {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationSucceeded, Plan: recorded}, chain.Upgrade{}},
		"another operation":            {&v1alpha1.Operation{Type: "roll", Phase: v1alpha1.OperationFailed, Plan: `{"rolling":{"ordinals":[0]}}`}, chain.Upgrade{}},
		"one that was refused at once": {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationFailed}, chain.Upgrade{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := upgradeOfUnfinishedRun(c.last)
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

func TestAnUnreadableClusterIsNotMistakenForMissingStatefulSets(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		unknown error
		want    fault.Code
	}{
		"the cluster does not respond":   {fault.New(fault.Transient, "%w", workload.ErrClusterUnreadable), fault.Transient},
		"the cluster has no StatefulSet": {nil, fault.Config},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SpanClusters()
			f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: v2.Name, Height: v2.Height, Image: "chain:v2"}}
			for _, v := range f.Validators {
				v.NodeState = workload.NodeState{ExpectsPod: true, ClusterErr: c.unknown}
			}
			_, err := Draft(t.Context(), sessionWithPlan(t, f, v2), Target{Image: "chain:v2"})
			require.Equal(t, c.want, fault.CodeOf(err), "%v", err)
			if c.unknown != nil {
				require.ErrorIs(t, err, c.unknown)
			}
		})
	}
}

func TestWhichImageAnUpgradeGets(t *testing.T) {
	t.Parallel()
	entries := []v1alpha1.UpgradeSpec{{Name: "v2", Image: "chain:entry"}}
	records := []v1alpha1.UpgradeStatus{{Name: "v2", Image: "chain:recorded"}}
	for name, c := range map[string]struct {
		entries         []v1alpha1.UpgradeSpec
		records         []v1alpha1.UpgradeStatus
		parameter, want string
	}{
		"no image is known":                 {},
		"the parameter":                     {parameter: "chain:new", want: "chain:new"},
		"the entry precedes the status":     {entries: entries, records: records, want: "chain:entry"},
		"the entry was removed":             {records: records, want: "chain:recorded"},
		"the parameter corrects the status": {records: records, parameter: "chain:new", want: "chain:new"},
	} {
		s := &step.Session{}
		s.Network = &v1alpha1.ValidatorNetwork{}
		s.Network.Spec.Upgrades, s.Network.Status.Upgrades = c.entries, c.records
		got, err := chooseImage(s, Upcoming{Upgrade: v2}, c.parameter)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
}

func TestARunWithoutAnImageAcceptsTheUpgradeThatEndedWhileItWaitedForTheLock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		operation string
		ago       time.Duration
		unlocked  bool
		entries   []v1alpha1.UpgradeSpec
		want      fault.Code
	}{
		"the watcher has just finished it":       {operation: "upgrade", ago: time.Second},
		"it ended long before this run":          {operation: "upgrade", ago: time.Hour, want: fault.Config},
		"another operation has held the lock":    {operation: "roll", ago: time.Second, want: fault.Config},
		"a later upgrade was cancelled":          {operation: "upgrade", entries: []v1alpha1.UpgradeSpec{{Name: "v3", Image: "chain:v3"}}, want: fault.Config},
		"a new command may mean a later upgrade": {operation: "upgrade", ago: time.Second, unlocked: true, want: fault.Config},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			s := sessionWithPlan(t, f, chain.Upgrade{})
			facts, err := Observe(t.Context(), s)
			require.NoError(t, err)
			ended := metav1.NewTime(time.Now().Add(-c.ago))
			s.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: v2.Name, Height: facts.Head - 1, Image: "chain:v2", Applied: true}}
			s.Network.Status.History = []v1alpha1.Operation{{Type: c.operation, Phase: v1alpha1.OperationSucceeded, FinishedAt: &ended}}
			s.Network.Spec.Upgrades = c.entries
			if c.unlocked {
				s.LockHold = nil
			}
			next, err := selectUpgrade(t.Context(), s, facts, Target{})
			require.Equal(t, c.want, fault.CodeOf(err), "%v", err)
			require.Equal(t, err == nil, next.Name == v2.Name)
		})
	}
}
