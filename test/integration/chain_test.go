//go:build integration

package integration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// gateway hands /ORDINAL to the real node of that validator and counts the
// transactions that are sent. Sending the same one again is harmless, and what a
// busy machine brings about.
type gateway struct {
	*httptest.Server
	sent atomic.Int64
	seen sync.Map
	// intercept, if set, receives the request of the next broadcast, which gets no response.
	intercept atomic.Pointer[chan string]
}

func newGateway(t *testing.T, n *localnet.Network) *gateway {
	t.Helper()
	g := &gateway{}
	var nodes []*httputil.ReverseProxy
	for i := range n.Size() {
		target, err := url.Parse(n.RPC(i))
		require.NoError(t, err)
		nodes = append(nodes, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.Path = target.Scheme, target.Host, "/"
			r.Out.Host = target.Host
		}})
	}
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i, err := strconv.Atoi(strings.Trim(r.URL.Path, "/"))
		if err != nil || i < 0 || i >= len(nodes) {
			http.NotFound(w, r)
			return
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		var call struct {
			Method string
			Params struct{ Tx string }
		}
		if json.Unmarshal(body, &call) == nil && strings.HasPrefix(call.Method, "broadcast_tx") {
			if _, again := g.seen.LoadOrStore(call.Params.Tx, true); !again {
				g.sent.Add(1)
			}
			if held := g.intercept.Swap(nil); held != nil {
				*held <- string(body)
				<-r.Context().Done()
				return
			}
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		nodes[i].ServeHTTP(w, r)
	}))
	t.Cleanup(g.Close)
	return g
}

// onChain is a world whose validators are the nodes of a real chain. Network changes
// the spec of its ValidatorNetwork, if it is given.
func onChain(t *testing.T, o localnet.Options, network func(spec map[string]any)) (*world, *localnet.Network, *gateway) {
	t.Helper()
	kubetest.Start(t) // first: it needs both processors while it starts
	return worldOn(t, o, setup{network: network})
}

// worldOn is onChain with more choice of the world.
func worldOn(t *testing.T, o localnet.Options, s setup) (*world, *localnet.Network, *gateway) {
	t.Helper()
	o.Genesis, o.Accounts = 4, max(5, len(s.names))
	n := localnet.Start(t, o)
	g := newGateway(t, n)
	var secrets []map[string][]byte
	for i := range n.Size() {
		k := n.Keys(i)
		secrets = append(secrets, map[string][]byte{"priv_validator_key.json": k.PrivValidatorKey, "operator.mnemonic": []byte(k.Mnemonic)})
	}
	network := s.network
	s.chainID, s.rpc, s.keys = n.ChainID, g.URL+"/{ordinal}", secrets
	s.network = func(spec map[string]any) {
		spec["safety"] = map[string]any{"minValidators": int64(3), "faultBudget": int64(0)}
		if network != nil {
			network(spec)
		}
	}
	w := newWorld(t, s)
	for o := range 4 {
		if s.names == nil {
			w.declareReady(t, o)
		} else {
			w.podReady(t, s.names[o]+"-node-0")
		}
	}
	return w, n, g
}

// One chain serves all of it: starting one takes longer than what is tested.
func TestStepsOnARealChain(t *testing.T) {
	w, n, g := onChain(t, localnet.Options{}, nil)
	n.WaitHeight(0, 12) // so that every validator has a full window of signatures

	t.Run("a planned dry run writes nothing", func(t *testing.T) {
		before, since := w.network(t).ResourceVersion, time.Now()
		e := w.must(t, "plan", "", map[string]string{"VALIDATORS": "5", "DRY_RUN": "true"})
		require.Contains(t, e.message.Message, "scale-up from 4 to 5: 1 pod to start, 1 transaction in 1 batch")
		require.Contains(t, e.stdout, "Pods to start: validator-4")
		for _, r := range w.requests(t, since, func(e kubetest.AuditEvent) bool { return e.Verb != "get" && e.Verb != "list" }) {
			require.Fail(t, "a dry run wrote", "%s %s", r.Verb, r.RequestURI)
		}
		require.Equal(t, before, w.network(t).ResourceVersion)
		require.Zero(t, g.sent.Load())
	})

	t.Run("a stake without funds is refused before its pod starts", func(t *testing.T) {
		w.setEntry(t, 4, "operator.mnemonic", newKeys(t)["operator.mnemonic"])
		defer w.setEntry(t, 4, "operator.mnemonic", []byte(n.Keys(4).Mnemonic))
		w.run(t, "plan", "", map[string]string{"VALIDATORS": "5", "DRY_RUN": "true"}).is(t, int(fault.Chain), "validator-4: insufficient funds")
		w.run(t, "run", "unfunded", map[string]string{"VALIDATORS": "5"}).is(t, int(fault.Chain), "plan: validator-4: insufficient funds")
		require.Equal(t, 4, w.replicas(t))
		require.EqualValues(t, 4, w.network(t).Spec.Validators)
		w.requireFreeLock(t)
	})

	t.Run("a plan of the wrong direction is refused", func(t *testing.T) {
		e := w.run(t, "run", "direction", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "5"})
		e.is(t, 2, "plan: scale-down to 5: only 4 validators are running; use scale-up")
		w.requireFreeLock(t)
		require.EqualValues(t, 4, w.network(t).Spec.Validators)
		require.Len(t, w.network(t).Status.Roster, 4, "the fifth never was")
	})

	t.Run("a pod whose key is in consensus isn't stopped", func(t *testing.T) {
		env := map[string]string{"OPERATION": "scale-down", "VALIDATORS": "3"}
		w.must(t, "acquire-lock", "guard", env)
		e := w.run(t, "scale", "guard", env)
		e.is(t, 5, "they are still in the consensus set: validator-3 (power 100); 400 of 400 voting power is signing")
		require.Equal(t, 4, w.replicas(t))
		last := w.network(t).Status.LastOperation
		require.Equal(t, v1alpha1.OperationFailed, last.Phase)
		require.Equal(t, "scale", last.Step)
		w.must(t, "release-lock", "guard", env)
		w.requireFreeLock(t)
	})

	t.Run("another chain's node is refused", func(t *testing.T) {
		other := newWorld(t, setup{chainID: "other-1", rpc: g.URL + "/{ordinal}"})
		for o := range 4 {
			other.declareReady(t, o)
		}
		e := other.run(t, "plan", "", map[string]string{"VALIDATORS": "5", "DRY_RUN": "true"})
		e.is(t, 2, `/... is a node of chain "`+n.ChainID+`", but the network's chain is "other-1"`)
	})

	refuseSettings(t, n, g)

	t.Run("a signal stops a run, which frees the lock and says what it waited for", func(t *testing.T) {
		p := w.start(t, "run", "stopped", map[string]string{"VALIDATORS": "5"})
		p.awaitPod(t, 4, true)
		require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
		e := p.wait(t)
		e.is(t, 75, "run again to resume")
		w.requireFreeLock(t)
		last := w.network(t).Status.LastOperation
		require.Equal(t, v1alpha1.OperationFailed, last.Phase)
		require.Contains(t, []string{"scale", "wait-ready"}, last.Step)
		require.Empty(t, w.network(t).Status.LockHolder)
		require.Zero(t, g.sent.Load())
	})

	t.Run("the next run resumes, scales up and proves it", func(t *testing.T) {
		w.scaleUp(t, n)
		require.EqualValues(t, 1, g.sent.Load(), "one transaction")
		w.requireFreeLock(t)
		net := w.network(t)
		require.EqualValues(t, 5, net.Spec.Validators)
		require.EqualValues(t, 5, net.Status.Bonded)
		require.EqualValues(t, 5, net.Status.Signing)
		require.Equal(t, v1alpha1.OperationSucceeded, net.Status.LastOperation.Phase)
		require.Equal(t, n.Node(4).ConsensusAddress, net.Status.Roster[4].Address)
		require.Equal(t, n.Node(4).Operator, net.Status.Roster[4].Operator)
		var stored plan.Plan
		require.NoError(t, json.Unmarshal([]byte(net.Status.LastOperation.Plan), &stored))
		require.Equal(t, [][]int{{4}}, [][]int{stored.Batches[0].Ordinals})
		require.EqualValues(t, 100, n.Power(t, net.Status.Roster[4].JoinedHeight)[n.Node(4).ConsensusAddress], "it joined when the record says")
		require.NotContains(t, n.Power(t, net.Status.Roster[4].JoinedHeight-1), n.Node(4).ConsensusAddress)
	})

	t.Run("run again changes nothing", func(t *testing.T) {
		before := w.network(t)
		e := w.must(t, "run", "again", map[string]string{"VALIDATORS": "5"})
		require.Equal(t, "0", e.message.Outputs["transactions"])
		require.EqualValues(t, 1, g.sent.Load())
		after := w.network(t)
		require.Equal(t, before.Status.Roster[4].JoinedHeight, after.Status.Roster[4].JoinedHeight)
		require.Equal(t, 5, w.replicas(t))
		w.requireFreeLock(t)
	})

	t.Run("pods that a scale-down took away come back when the chain stands still", func(t *testing.T) {
		w.holdPod(t, 4, true)
		p := w.start(t, "run", "halting", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"})
		require.Eventually(t, func() bool {
			pod, err := w.Admin().CoreV1().Pods(w.NS).Get(t.Context(), "validator-4", metav1.GetOptions{})
			return err == nil && pod.DeletionTimestamp != nil
		}, stepLimit, timeStep)
		for _, o := range []int{2, 3, 4} {
			n.StopNode(o, syscall.SIGTERM)
		}
		w.holdPod(t, 4, false)
		e := p.wait(t)
		e.is(t, int(fault.Refused), "the chain halted after the removal of validator-4")
		require.Equal(t, 5, w.replicas(t))
		require.EqualValues(t, 4, w.network(t).Status.Wanted, "a count of 5 would have validator-4 staked again")
		require.True(t, w.network(t).Status.LastOperation.PodsRestored)
		w.requireFreeLock(t)
		for _, o := range []int{3, 4} { // the next run does without 2
			n.StartNode(o)
		}
		n.WaitHeight(0, n.Height(0)+3)
	})

	t.Run("run scales down, out of consensus first, though another validator is silent", func(t *testing.T) {
		p := w.start(t, "run", "down", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"})
		p.awaitPod(t, 4, false)
		// The pod is gone: the key must be out of the set by now.
		height := n.Height(0)
		require.NotContains(t, n.Power(t, height), n.Node(4).ConsensusAddress)
		n.StopNode(4, syscall.SIGTERM)
		e := p.wait(t)
		e.is(t, 0)
		require.EqualValues(t, 2, g.sent.Load())
		w.requireFreeLock(t)
		net := w.network(t)
		require.EqualValues(t, 4, net.Spec.Validators)
		require.EqualValues(t, 4, net.Status.Bonded)
		require.Equal(t, 4, w.replicas(t))
		entry := net.Status.Roster[4]
		require.Contains(t, []v1alpha1.BondState{"Unstaking", "Unstaked"}, entry.State)
		require.Contains(t, n.Power(t, entry.LeftHeight-1), n.Node(4).ConsensusAddress)
		require.NotContains(t, n.Power(t, entry.LeftHeight), n.Node(4).ConsensusAddress, "it left when the record says")
		require.Contains(t, e.log, "not signing: validator-2 (Bonded)")
		n.StartNode(2)
		n.WaitSynced(2)
	})

	t.Run("drift is found and repaired without Argo", func(t *testing.T) { driftWithoutArgo(t, w, n, g) })
	t.Run("the validators of a halted chain are brought back", func(t *testing.T) { haltedChain(t, w, n, g) })
}

// driftWithoutArgo lets reconcile run the repair's steps itself.
func driftWithoutArgo(t *testing.T, w *world, n *localnet.Network, g *gateway) {
	w.grant(t, "components/cronjob")
	account := w.login(t, "rollcall-reconcile")
	env := map[string]string{"RUN_NAME": "reconcile"} // of no kind: a Job that isn't there would count as over
	reconcile := func(uid string) ending { return w.startAs(t, account, "reconcile", uid, env).wait(t) }
	written := func(since time.Time) []kubetest.AuditEvent {
		user := "system:serviceaccount:" + w.NS + ":rollcall-reconcile"
		return w.Requests(t, since, func(e kubetest.AuditEvent) bool {
			return e.User.Username == user && e.Verb != "get" && e.Verb != "list" && e.Verb != "watch"
		})
	}

	w.withoutProtections(t)
	n.WaitHeight(0, n.Height(0)+12) // a node that was away has signed a full window again
	require.EqualValues(t, 3, w.network(t).Status.Signing, "the last run saw a silent validator")
	reconcile("signs-again").is(t, 0, "no drift: 4 validators are in the desired state")
	require.EqualValues(t, 4, w.network(t).Status.Signing, "a change of health is recorded")

	since, sent := time.Now(), g.sent.Load()
	e := reconcile("as-wanted")
	e.is(t, 0, "no drift: 4 validators are in the desired state")
	require.Empty(t, written(since), "nothing to do, nothing written")

	// Another run at work is no failure, and no reason to write.
	pod, err := w.Admin().CoreV1().Pods(w.NS).Get(t.Context(), "validator-0", metav1.GetOptions{})
	require.NoError(t, err)
	somebody := string(pod.UID)
	w.must(t, "acquire-lock", somebody, map[string]string{"VALIDATORS": "4", "RUN_KIND": "Pod", "RUN_NAME": pod.Name})
	since = time.Now()
	e = reconcile("busy")
	e.is(t, 0)
	require.Equal(t, "busy", e.message.Outputs["outcome"])
	require.Contains(t, e.message.Message, "held by tester")
	require.Empty(t, written(since))
	w.must(t, "release-lock", somebody, map[string]string{"VALIDATORS": "4"})

	// One that nobody can look up, such as a person's command that was killed, isn't
	// waited for longer than its TTL.
	w.patchNetwork(t, `{"spec":{"lock":{"ttlSeconds":5}}}`)
	w.must(t, "acquire-lock", "ghost", map[string]string{"VALIDATORS": "4"})
	w.patchNetwork(t, `{"spec":{"lock":{"ttlSeconds":180}}}`)
	e = reconcile("after the ghost")
	e.is(t, 0)
	require.Equal(t, "repaired", e.message.Outputs["outcome"], "what it began is brought to an end")
	w.requireFreeLock(t)

	// Of two concurrent reconciliations, one repairs a manual scale-up. The other is busy if it read
	// the lock while that was free. Otherwise it waits for the holder, which it cannot look up, and
	// then finds no drift.
	w.scaleByHand(t, 5)
	n.StartNode(4)
	w.declareReady(t, 4)
	both := []*process{w.startAs(t, account, "reconcile", "adopt-1", env), w.startAs(t, account, "reconcile", "adopt-2", env)}
	outcomes := map[string]int{}
	for _, p := range both {
		e := p.succeeds(t)
		outcomes[e.message.Outputs["outcome"]]++
	}
	require.Contains(t, []map[string]int{{"repaired": 1, "busy": 1}, {"repaired": 1, "as-wanted": 1}}, outcomes)
	require.Equal(t, sent+1, g.sent.Load(), "one transaction")
	net := w.network(t)
	require.EqualValues(t, 5, net.Spec.Validators, "the hand's number is the wish now")
	require.EqualValues(t, 5, net.Status.Signing)
	require.Equal(t, outcomes["as-wanted"] == 0, meta.IsStatusConditionTrue(net.Status.Conditions, v1alpha1.ConditionDrifted),
		"Drifted stays true until a reconciliation finds no drift")
	e = reconcile("adopted")
	require.Contains(t, e.message.Message, "no drift: 5 validators are in the desired state")
	require.True(t, meta.IsStatusConditionFalse(w.network(t).Status.Conditions, v1alpha1.ConditionDrifted))

	// After a manual scale-down, the repair unstakes the key. A reconciliation that starts during
	// the repair does not repeat it.
	w.scaleByHand(t, 4)
	n.StopNode(4, syscall.SIGTERM)
	w.addSecondNetwork(t) // each step of the repair must still find the first
	defer func() { require.NoError(t, w.networks().Delete(t.Context(), "another", metav1.DeleteOptions{})) }()
	repairing := w.startAs(t, account, "reconcile", "left", env)
	repairing.await(t, `"step":"acquire-lock"`)
	reconcile("late").is(t, 0, "no drift: 4 validators are in the desired state")
	e = repairing.succeeds(t)
	require.Contains(t, e.stdout, "validator-4")
	require.Equal(t, "repaired", e.message.Outputs["outcome"])
	require.Equal(t, sent+2, g.sent.Load())
	require.NotContains(t, n.Power(t, n.Height(0)), n.Node(4).ConsensusAddress)
	require.EqualValues(t, 4, w.network(t).Spec.Validators)
	w.requireFreeLock(t)
}

// haltedChain stops validators behind Rollcall's back until no block is made.
func haltedChain(t *testing.T, w *world, n *localnet.Network, g *gateway) {
	sent := g.sent.Load()
	for _, o := range []int{2, 3} {
		n.StopNode(o, syscall.SIGTERM)
	}
	w.scaleByHand(t, 2)
	require.Eventually(t, func() bool {
		_, err := w.Admin().CoreV1().Pods(w.NS).Get(t.Context(), "validator-2", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}, time.Minute, timeStep)

	p := w.start(t, "run", "back", map[string]string{"VALIDATORS": "4"})
	p.awaitPod(t, 3, true)
	require.Equal(t, 4, w.replicas(t))
	for _, o := range []int{2, 3} {
		w.declareReady(t, o)
		n.StartNode(o)
	}
	e := p.succeeds(t)
	require.Contains(t, e.log, "without one, the chain is halted and validator")
	require.Equal(t, sent, g.sent.Load(), "a halted chain gets no transaction")
}

// holdPod keeps a pod that is deleted, as a process that takes its time to end does.
func (w *world) holdPod(t *testing.T, ordinal int, hold bool) {
	t.Helper()
	finalizers := "null"
	if hold {
		finalizers = `["rollcall.dev/test"]`
	}
	_, err := w.Admin().CoreV1().Pods(w.NS).Patch(t.Context(), fmt.Sprintf("validator-%d", ordinal), types.MergePatchType,
		[]byte(`{"metadata":{"finalizers":`+finalizers+`}}`), metav1.PatchOptions{})
	require.NoError(t, err)
}

// scaleUp runs a scale-up to 5, and is the kubelet of the fifth pod.
func (w *world) scaleUp(t *testing.T, n *localnet.Network) ending {
	t.Helper()
	p := w.start(t, "run", "up", map[string]string{"VALIDATORS": "5"})
	p.awaitPod(t, 4, true)
	n.StartNode(4)
	w.declareReady(t, 4)
	return p.succeeds(t)
}
