package upgrade

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

var v2 = chain.Upgrade{Name: "v2", Height: 500}

func TestTheMessagesOfXUpgrade(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]stopCause{
		`ERR UPGRADE "v2" NEEDED at height: 500:  module=x/upgrade`:                                   {stopUpgradeNeeded, v2},
		`{"err":"failed to apply block; error UPGRADE \"v2\" NEEDED at height: 500: "}`:               {stopUpgradeNeeded, v2},
		`error during handshake: wrong app version 0, upgrade handler is missing for v2 upgrade plan`: {stopBinaryTooOld, chain.Upgrade{Name: "v2"}},
		`BINARY UPDATED BEFORE TRIGGER! UPGRADE "v2" - in binary but not executed on chain.`:          {stopBinaryTooNew, chain.Upgrade{Name: "v2"}},
		"UPGRADE \"v1\" NEEDED at height: 9\nUPGRADE \"v2\" NEEDED at height: 500":                    {stopUpgradeNeeded, v2},
		"panic: out of memory": {},
	} {
		require.Equal(t, want, parseStopCause(log), log)
	}
}

// fakeUpgrader has the same plan in every node's state.
type fakeUpgrader struct {
	chain.UpgradePlanReporter
	plan chain.Upgrade
}

func (f fakeUpgrader) PlannedUpgradeAt(context.Context, chain.Endpoint) (chain.Upgrade, error) {
	return f.plan, nil
}

func TestWhichNodeHasHaltedForAnUpgrade(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		height int64 // 0: the node does not respond
		plan   chain.Upgrade
		exit   string
		want   bool
	}{
		"below the height":                      {height: 499, plan: v2},
		"at the height":                         {height: 500, plan: v2, want: true},
		"passing the height of a postponed one": {height: 500, plan: chain.Upgrade{Name: "v2", Height: 900}},
		"passing the height of a cancelled one": {height: 500},
		"halted for another plan":               {height: 500, plan: chain.Upgrade{Name: "v3", Height: 500}},
		"restarted at the height":               {exit: `UPGRADE "v2" NEEDED at height: 500`, want: true},
		"restarted on upgraded data":            {exit: "upgrade handler is missing for v2 upgrade plan", want: true},
		"crashing for a reason of its own":      {exit: "unexpected end of JSON input"},
		"halted for an earlier upgrade":         {exit: `UPGRADE "v1" NEEDED at height: 100`},
		"starting":                              {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &step.Session{}
			s.Network = &v1alpha1.ValidatorNetwork{}
			pod := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
			f := &Observation{NodeStates: &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: {Pod: pod}}}, Nodes: map[int]chain.Node{}, session: s, planSource: fakeUpgrader{plan: c.plan}, stopCauses: map[int]stopCause{}}
			if c.height > 0 {
				f.Nodes[0] = chain.Node{Height: c.height}
			}
			if c.exit != "" {
				f.stopCauses[0] = parseStopCause(c.exit)
			}
			require.Equal(t, c.want, f.hasHaltedFor(t.Context(), 0, v2))
		})
	}
}

// sessionWithPlan returns a session whose nodes report a plan, which may be empty.
func sessionWithPlan(t *testing.T, f *steptest.Fake, planned chain.Upgrade) *step.Session {
	t.Helper()
	s := f.Session(t)
	s.Adapter = struct {
		chain.Adapter
		chain.UpgradePlanReporter
	}{s.Adapter, fakeUpgrader{plan: planned}}
	return s
}

// exitWith puts a validator's pod into a crash loop with a termination message.
func exitWith(v *steptest.Validator, message string) {
	v.Crash()
	v.Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Message: message}
}
