//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

const (
	keyEntry    = "priv_validator_key.json"
	publicEntry = "pub_validator_key.json"
)

// publicHalf is what a node with its signer says of its key.
func publicHalf(t *testing.T, keyFile []byte) []byte {
	t.Helper()
	var file struct {
		Public json.RawMessage `json:"pub_key"`
	}
	require.NoError(t, json.Unmarshal(keyFile, &file))
	return file.Public
}

// leavePublicHalf replaces the key in a validator's Secret.
func (w *world) leavePublicHalf(t *testing.T, ordinal int) {
	t.Helper()
	w.changeSecret(t, ordinal, func(data map[string][]byte) {
		data[publicEntry] = publicHalf(t, data[keyEntry])
		delete(data, keyEntry)
	})
}

// changeSecret changes a validator's Secret as a person does, and returns what it holds then.
func (w *world) changeSecret(t *testing.T, ordinal int, change func(data map[string][]byte)) map[string][]byte {
	t.Helper()
	secrets := w.Admin().CoreV1().Secrets(w.NS)
	s, err := secrets.Get(t.Context(), fmt.Sprintf("validator-%d-keys", ordinal), metav1.GetOptions{})
	require.NoError(t, err)
	change(s.Data)
	_, err = secrets.Update(t.Context(), s, metav1.UpdateOptions{})
	require.NoError(t, err)
	w.held = append(w.held, s.Data)
	return s.Data
}

// setEntry writes an entry of a validator's Secret, or removes it when content is nil.
func (w *world) setEntry(t *testing.T, ordinal int, entry string, content []byte) {
	t.Helper()
	w.changeSecret(t, ordinal, func(data map[string][]byte) {
		data[entry] = content
		if content == nil {
			delete(data, entry)
		}
	})
}

// runPod is a kubelet for one validator: a new pod is a new process, with the key that the
// Secret holds then, or with a remote signer's; one that ends is started again.
func runPod(t *testing.T, w *world, n *localnet.Network, ordinal int, known types.UID) {
	t.Helper()
	runPodAs(t, w, n, ordinal, ordinal, known)
}

// runPodAs is runPod for a validator whose node has another number on the chain.
func runPodAs(t *testing.T, w *world, n *localnet.Network, validator, ordinal int, known types.UID) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	t.Cleanup(func() { stop(); loop.Wait() })
	pods, name := w.Admin().CoreV1().Pods(w.NS), fmt.Sprintf("validator-%d", validator)
	// A pod is there until its process has ended, as kubelets have it.
	hold := func(finalizers string) error {
		_, err := pods.Patch(ctx, name, types.MergePatchType, []byte(`{"metadata":{"finalizers":`+finalizers+`}}`), metav1.PatchOptions{})
		return err
	}
	const held = `["rollcall.dev/test"]`
	if known != "" {
		require.NoError(t, hold(held))
	}
	stopNode := func() {
		if n.Running(ordinal) {
			n.EndNode(ordinal) // one without its signer ends by itself
		}
	}
	begin := func() error {
		s, err := w.Admin().CoreV1().Secrets(w.NS).Get(ctx, name+"-keys", metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, entry := range []string{keyEntry, publicEntry} {
			file := filepath.Join(n.Node(ordinal).Home, "config", entry)
			if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			if here := s.Data[entry]; here != nil {
				if err := os.WriteFile(file, here, 0o600); err != nil {
					return err
				}
			}
		}
		return nil
	}
	loop.Go(func() {
		for ready := false; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			p, err := pods.Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				continue
			}
			if p.DeletionTimestamp != nil {
				stopNode()
				_ = hold("null") // tried again, if it is still there
				continue
			}
			if p.UID != known {
				stopNode() // of a pod that was gone before it was held
				if hold(held) != nil || begin() != nil {
					continue
				}
				known, ready = p.UID, false
				n.StartNode(ordinal)
			}
			if !n.Running(ordinal) {
				ready = false
				n.StartNode(ordinal)
			}
			if own, err := n.View(ordinal).Status(ctx); !ready && err == nil && own.Height > 0 && !own.CatchingUp {
				_, err = pods.Patch(ctx, name, types.StrategicMergePatchType, []byte(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`), metav1.PatchOptions{}, "status")
				ready = err == nil
			}
		}
	})
}

// floor is the signing state that a run wants the new signer to begin with.
func (p *process) floor(t *testing.T) string {
	t.Helper()
	return strings.ReplaceAll(p.await(t, `\{\\"height\\":\\"[0-9]+\\",\\"round\\":0,\\"step\\":3\}`), `\`, "")
}

// awaitAllAlive waits until a plan counts none of a new chain's validators as silent: one whose
// node was the last to start has missed the first blocks.
func awaitAllAlive(n *localnet.Network) {
	n.WaitSigned(3, 0, 1, 2, 3)
}

// requireNoDoubleSignature reads every block of the chain for evidence of two votes by one
// key, and returns for how many blocks in a row a validator was silent at most.
func requireNoDoubleSignature(t *testing.T, n *localnet.Network, address string) (silence int) {
	t.Helper()
	run, joined := 0, false
	blocks, err := n.View(0).Blocks(t.Context(), 1, n.Height(0)-1)
	require.NoError(t, err)
	for _, b := range blocks {
		require.False(t, b.Evidence, "block %d", b.Height)
		run++
		if n.Signed(t, address, b.Height) {
			run, joined = 0, true
		}
		if joined {
			silence = max(silence, run)
		}
	}
	return silence
}

// Keys that are with CometBFT's own remote signer, on a real chain.
func TestRemoteSigners(t *testing.T) {
	t.Parallel()
	w, n, g := onChain(t, localnet.Options{SignedBlocksWindow: 2000}, nil)
	n.WaitHeight(0, 12)
	own := map[int][]byte{}
	for i := range 5 {
		own[i] = n.Keys(i).PrivValidatorKey
	}
	for i := range 4 {
		runPod(t, w, n, i, w.pod(t, i).UID)
	}
	runPod(t, w, n, 4, "")
	t.Run("no node answers", func(t *testing.T) {
		alone := newWorld(t, setup{})
		alone.leavePublicHalf(t, 2)
		e := alone.run(t, "run", "blind", map[string]string{"OPERATION": "handover", "NAMES": "validator-2"})
		e.is(t, 75)
	})
	up, whole := map[string]string{"VALIDATORS": "5"}, t // signers stay for the next scenes

	t.Run("a signer with another key is refused", func(t *testing.T) {
		w.leavePublicHalf(t, 4)
		wrong := n.StartSigner(t, 4, newKeys(t)[keyEntry], localnet.FreshState)
		defer wrong.Stop()
		e := w.run(t, "run", "wrong", up)
		e.is(t, 5, "validator-4 runs with consensus key ", "the Secret holds only a public key: load the matching private key into the remote signer")
		require.Zero(t, g.sent.Load())
	})

	t.Run("the public half is enough to stake, killed after each step", func(t *testing.T) {
		n.StartSigner(whole, 4, own[4], localnet.FreshState)
		require.NoError(t, w.Admin().CoreV1().Pods(w.NS).Delete(t.Context(), "validator-4", metav1.DeleteOptions{}))
		w.killAfter(t, "up", up, opening...)
		w.killAfter(t, "up", up, "scale", "wait-ready", "stake", "verify-consensus", "save-state")
		e := w.must(t, "run", "up", up)
		require.Contains(t, e.log, "remote signers hold 1 of them")
		require.EqualValues(t, 5, w.network(t).Status.Signing)
		require.True(t, w.network(t).Status.Roster[4].RemoteSigner)
	})

	address, handover := n.Node(2).ConsensusAddress, map[string]string{"OPERATION": "handover", "NAMES": "validator-2"}
	var signer *localnet.Signer
	t.Run("from the Secret to a signer, killed after each step and in between", func(t *testing.T) {
		e := w.run(t, "run", "early", handover)
		e.is(t, 2, "validator-2-keys still holds the consensus key of validator-2")

		w.leavePublicHalf(t, 2)
		before := w.pod(t, 2).UID
		w.killAfter(t, "moves", handover, opening...)
		first := w.start(t, "run", "moves", handover)
		first.await(t, "restarting validator-2")
		first.kill(t)
		n.WaitSigned(census.CommitWindow, 0, 1, 3, 4)
		second := w.start(t, "run", "moves", handover)
		second.floor(t)
		second.kill(t)
		impatient := map[string]string{"OPERATION": "handover", "NAMES": "validator-2", "READY_TIMEOUT": "1s"}
		e = w.run(t, "run", "moves", impatient)
		e.is(t, 6, "check that the remote signer of validator-2 is connected")
		third := w.startDoomed(t, "moves", handover, "handover")
		signer = n.StartSigner(whole, 2, own[2], third.floor(t))
		third.requireKilled(t)
		w.killAfter(t, "moves", handover, "save-state")
		w.must(t, "run", "moves", handover)
		require.NotEqual(t, before, w.pod(t, 2).UID)
		require.True(t, w.network(t).Status.Roster[2].RemoteSigner)
		require.EqualValues(t, 5, w.network(t).Status.Signing)
		w.requireFreeLock(t)
		require.GreaterOrEqual(t, requireNoDoubleSignature(t, n, address), 20)
	})

	t.Run("from one signer to another, killed after each step", func(t *testing.T) {
		n.WaitSigned(census.CommitWindow, 0, 1, 2, 3, 4)
		e := w.run(t, "run", "unvouched", handover)
		e.is(t, 5, "a remote signer has the key of validator-2")
		handover["OLD_IS_STOPPED"] = "true"
		e = w.run(t, "run", "untrue", handover)
		e.is(t, 5, "although its previous signer was gone")

		signer.Stop()
		w.killAfter(t, "moved", handover, opening...)
		p := w.startDoomed(t, "moved", handover, "handover")
		n.StartSigner(whole, 2, own[2], p.floor(t))
		p.requireKilled(t)
		w.killAfter(t, "moved", handover, "save-state")
		w.must(t, "run", "moved", handover)
		require.EqualValues(t, 5, w.network(t).Status.Signing)
		requireNoDoubleSignature(t, n, address)
	})
	require.EqualValues(t, 1, g.sent.Load(), "one stake, and nothing else")

	t.Run("the public half is enough to unstake, killed after each step", func(t *testing.T) {
		n.WaitSigned(census.CommitWindow, 0, 1, 2, 3, 4)
		down := map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"}
		w.killAfter(t, "down", down, opening...)
		w.killAfter(t, "down", down, "unstake", "verify-consensus", "scale", "wait-ready", "save-state")
		w.must(t, "run", "down", down)
		require.EqualValues(t, 2, g.sent.Load(), "one withdrawal")
		require.NotContains(t, n.Power(t, n.Height(0)), n.Node(4).ConsensusAddress)
		require.Equal(t, 4, w.replicas(t))
		requireNoDoubleSignature(t, n, n.Node(4).ConsensusAddress)
	})
	w.requireNoKeyShows(t, n)
}
