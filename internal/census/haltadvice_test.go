package census

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// fakeWorkloads lists fixed units.
type fakeWorkloads struct {
	workload.Workloads
	units *workload.NodeStates
}

func (f fakeWorkloads) List(context.Context) (*workload.NodeStates, error) { return f.units, nil }

// downNetwork has validators of equal power whose pods have a status and whose nodes do not respond.
func downNetwork(count int, status corev1.PodStatus) (*Collector, fakeChain) {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Chain.RPC, n.Spec.Workload.StatefulSet = "http://{pod}", "v"
	units := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{}}
	a := fakeChain{nodes: map[chain.Endpoint]fakeNode{}, headAt: time.Now()}
	for o := range count {
		name := fmt.Sprint("v-", o)
		units.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{NodeName: "worker", Containers: []corev1.Container{{Name: "node"}}}, Status: status,
		}}
		a.nodes[chain.Endpoint("http://"+name)] = fakeNode{err: fault.New(fault.Transient, "connection refused")}
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(o), Address: string(rune('A' + o)), Power: 1})
	}
	return &Collector{Clients: &kube.Clients{Kube: fake.NewClientset()}, Network: n, Workload: fakeWorkloads{units: units}, Layout: units.Layout, Adapter: a}, a
}

// nodeContainer is the status of a container that has run for a duration, unless that is 0, after a
// predecessor that exited with a message after a minute, unless that is empty.
func nodeContainer(running time.Duration, message string) corev1.PodStatus {
	c := corev1.ContainerStatus{Name: "node"}
	started := time.Now().Add(-running)
	if running > 0 {
		c.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(started)}
	}
	if message != "" {
		c.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			Message: message, StartedAt: metav1.NewTime(started.Add(-time.Minute)), FinishedAt: metav1.NewTime(started),
		}
	}
	return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{c}}
}

func TestTheAdviceFitsTheStateOfTheNetwork(t *testing.T) {
	t.Parallel()
	const ownSignature = "panic: Failed to start consensus state: found signature from the same key"
	upgrading := func(n *v1alpha1.ValidatorNetwork) { n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2"}} }
	upgraded := func(n *v1alpha1.ValidatorNetwork) {
		n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Applied: true}}
	}
	declared := func(n *v1alpha1.ValidatorNetwork) {
		n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", HaltHeight: 50}}
	}
	lost := nodeContainer(time.Hour, "")
	lost.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}, {Type: corev1.ContainersReady, Status: corev1.ConditionTrue}}
	for name, c := range map[string]struct {
		status          corev1.PodStatus
		network         func(*v1alpha1.ValidatorNetwork)
		cause           diag.Reason
		remedy, command string
	}{
		"double_sign_check_height":     {nodeContainer(0, ownSignature), upgraded, "DoubleSignCheck", "remove consensus.double_sign_check_height", "recover"},
		"the same during an upgrade":   {nodeContainer(0, ownSignature), upgrading, "DoubleSignCheck", "remove consensus.double_sign_check_height", "upgrade"},
		"a crash during an upgrade":    {nodeContainer(0, "panic: nil map"), upgrading, CauseBinaryFails, "", "upgrade IMAGE"},
		"a declared halt height":       {nodeContainer(0, "halt per configuration height 50"), declared, CauseHaltHeight, "", "upgrade"},
		"a long start":                 {nodeContainer(time.Hour, ""), upgrading, "Starting", "wait", ""},
		"a long start after a crash":   {nodeContainer(time.Hour, `UPGRADE "v2" NEEDED at height: 50`), upgrading, "Starting", "wait", ""},
		"a crash loop between crashes": {nodeContainer(time.Second, "panic: nil map"), upgraded, CauseBinaryFails, "", "recover --image IMAGE"},
		"a lost Kubernetes node":       {lost, upgraded, CauseTooLittlePower, "bring node worker back", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, _ := downNetwork(4, c.status)
			c.network(k.Network)
			d, err := k.DiagnoseHalt(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.cause, d.Reason, d.Message)
			require.Contains(t, d.Advice.String(), c.remedy)
			require.Equal(t, c.command, strings.TrimPrefix(d.Command.String(), "kubectl rollcall "))
		})
	}
}

func TestWitnessesSupplyTheTotalPowerOfADiagnosis(t *testing.T) {
	t.Parallel()
	k, a := downNetwork(1, nodeContainer(time.Hour, ""))
	a.nodes["http://w"], k.Witnesses = fakeNode{height: liveHead}, []Witness{{Number: 1, Endpoint: "http://w"}}
	d, err := k.DiagnoseHalt(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 100, d.Total)
}

// fakeInspector is a chain whose headers have the app hash AA, while every inspected node has BB.
type fakeInspector struct{ fakeChain }

func (f fakeInspector) Inspect(_ context.Context, e chain.Endpoint) (chain.NodeInspection, error) {
	return chain.NodeInspection{Height: f.nodes[e].height, AppHash: "BB"}, nil
}

func (fakeInspector) AppHashAfter(context.Context, chain.Endpoint, int64) (string, error) {
	return "AA", nil
}

func TestAWitnessShowsThatASoleValidatorHasDiverged(t *testing.T) {
	t.Parallel()
	k, a := downNetwork(1, corev1.PodStatus{})
	a.nodes["http://v-0"], k.Adapter = fakeNode{height: 900}, fakeInspector{a}
	c := &Census{
		Height: liveHead, Validators: []Validator{{Node: &chain.Node{Height: 900}, SetEntry: &chain.SetMember{Power: 1}}},
		Witnesses: []Witness{{Number: 1, Endpoint: "http://w", Node: &chain.Node{Height: liveHead}}},
	}
	k.CompareAppHashes(t.Context(), c)
	require.Equal(t, ReasonDiverged, c.Health(c.Validators[0]).Reason)
}

func TestNoCommandIsAdvisedForWorkloadsThatRollcallCannotRestart(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"a"}, Nodes: []v1alpha1.NodeSpec{{Name: "a", Selector: "app=a"}}}
	for _, command := range []remedy.Command{remedy.Recover(), remedy.UpgradeTo("IMAGE")} {
		d := &Diagnosis{Finding: diag.Finding{Command: command}}
		d.adaptAdvice(n, roster.LayoutOf(n), []int{0}, nil)
		require.Empty(t, d.Command.String())
		require.Contains(t, d.Advice.String(), "the tool that manages")
	}
}

func TestAnAppHashSplitIsRepairedByACopy(t *testing.T) {
	t.Parallel()
	diverges := func(r *nodeReport) { r.inspection.AppHash, r.divergence = "BB", "another hash" }
	tie := reportsOf(2, diverges)
	tie[2].divergence, tie[3].divergence = "another hash", "another hash"
	for want, reports := range map[string][]nodeReport{
		"resync validator-2 --from validator-0 --keep-old": tie,
		"resync validator-0 --from validator-2 --keep-old": reportsOf(2, crashedWith("wrong Block.Header.AppHash")),
		"resync validator-0 --from validator-1 --keep-old": reportsOf(1, diverges)[:3],
		"resync NAME": reportsOf(4, diverges),
	} {
		require.Equal(t, "kubectl rollcall "+want, diagnose(reports, 100*int64(len(reports))).Command.String())
	}
}

// Only v-0 shows the planned halt. The other validators have more voting power, and crash.
func TestAnUpgradeAtWhichTheChainIsHaltedIsTheCause(t *testing.T) {
	t.Parallel()
	const needed, haltHeight = `UPGRADE "v2" NEEDED at height: 50`, "halt per configuration height 50 time 0"
	declared := []v1alpha1.UpgradeSpec{{Name: "v2", HaltHeight: 50}}
	for name, c := range map[string]struct {
		log      string
		declared []v1alpha1.UpgradeSpec
		height   int64
		recorded []v1alpha1.UpgradeStatus
		command  string
	}{
		"an x/upgrade plan":               {log: needed, height: 40, command: "upgrade IMAGE"},
		"a declared halt height":          {log: haltHeight, declared: declared, command: "upgrade"},
		"another halt height":             {log: haltHeight, command: "recover --image IMAGE"},
		"a plan that the chain passed":    {log: needed, height: 51, command: "recover --image IMAGE"},
		"a plan that Rollcall applied":    {log: needed, recorded: []v1alpha1.UpgradeStatus{{Name: "v2", Height: 50, Applied: true}}, command: "recover --image IMAGE"},
		"a plan after an applied upgrade": {log: needed, recorded: []v1alpha1.UpgradeStatus{{Name: "v1", Height: 20, Applied: true}}, command: "upgrade IMAGE"},
		"an old binary on upgraded data":  {log: "upgrade handler is missing for v2 upgrade plan", command: "recover --image IMAGE"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, _ := downNetwork(4, nodeContainer(0, "panic: nil map"))
			k.Workload.(fakeWorkloads).units.ByOrdinal[0].Pod.Status = nodeContainer(0, c.log)
			k.Network.Spec.Upgrades, k.Network.Status.Height, k.Network.Status.Upgrades = c.declared, c.height, c.recorded
			d, err := k.DiagnoseHalt(t.Context())
			require.NoError(t, err)
			require.Equal(t, "kubectl rollcall "+c.command, d.Command.String(), d.Message)
		})
	}
}

func TestARefusalOfRollcallNodeIsNoFailureOfTheChainBinary(t *testing.T) {
	t.Parallel()
	const refusal = "rollcall-node: refusing to start v-0: consensus key A signed block 9"
	for name, c := range map[string]struct {
		command string
		code    fault.Code
		cause   diag.Reason
	}{
		"a refusal":                       {"/bin/rollcall-node", fault.Refused, CauseStartRefused},
		"another exit code":               {"/bin/rollcall-node", 1, CauseBinaryFails},
		"the same code of a chain binary": {"simd", fault.Refused, CauseBinaryFails},
	} {
		status := nodeContainer(0, refusal)
		status.ContainerStatuses[0].LastTerminationState.Terminated.ExitCode = int32(c.code)
		k, _ := downNetwork(1, status)
		k.Workload.(fakeWorkloads).units.ByOrdinal[0].Pod.Spec.Containers[0].Command = []string{c.command}
		d, err := k.DiagnoseHalt(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.cause, d.Reason, name)
		require.Contains(t, d.Message, refusal, name)
		require.Equal(t, c.cause == CauseBinaryFails, strings.Contains(d.FullAdvice().String(), "image"), name)
	}
}
