//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

const (
	pollInterval  = 500 * time.Millisecond
	auditInterval = 2 * time.Second
	// requestTimeout bounds the requests of one audit; a pod that is deleted or frozen does not answer.
	requestTimeout = 10 * time.Second
	// haltThreshold is the gap between two blocks that counts as a halt. A block takes one second,
	// or a few when its proposer is down. A halt has no blocks to count, so this limit is a time.
	haltThreshold = 45 * time.Second
)

// failedNodes has the names of the Kubernetes nodes that a test has made fail. Their pods do not answer.
var failedNodes sync.Map

// reachable reports whether a pod is expected to answer.
func reachable(p *corev1.Pod) bool {
	_, failed := failedNodes.Load(p.Spec.NodeName)
	return !failed && p.DeletionTimestamp == nil && p.Status.PodIP != ""
}

// audit is the test's own record of what the chain did.
type audit struct {
	pod      string // whose node was furthest ahead
	height   int64  // of that node
	last     chainview.Block
	txs      int64 // in the blocks up to last
	polledAt time.Time
	grewAt   time.Time

	// plannedHalts are the heights at which a scenario expects the chain to halt.
	plannedHalts []int64
	// haltExpected is true while a scenario halts the chain at a height that it cannot predict.
	haltExpected bool
	// plannedJails are the consensus addresses of the validators that a scenario gets jailed.
	plannedJails []string
	// noSlashing is true for a chain without x/slashing, which has no jailings to read.
	noSlashing bool
}

// mayHalt reports whether a halt is planned around a height. A header has the time of the previous
// commit, so the gap of a halt shows up to two blocks later.
func (a *audit) mayHalt(height int64) bool {
	return a.haltExpected || slices.ContainsFunc(a.plannedHalts, func(h int64) bool { return h-1 <= height && height <= h+2 })
}

func (n *network) node(pod string) chainview.Node {
	if n.spread != nil {
		return n.spread.nodeInMember(pod)
	}
	return chainview.InPod(n.kube.CoreV1().Pods(n.namespace), pod)
}

// chain returns a node that was up to date at the last poll.
func (n *network) chain() chainview.Node { return cmp.Or(n.host, n).node(n.audit.pod) }

// until waits for a condition. It audits the chain meanwhile, so that a scenario fails at the
// first damage and not at a time limit.
func (n *network) until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	observe.Until(t, limit, pollInterval, "waiting for "+what, func(ctx context.Context) error {
		if time.Since(n.audit.polledAt) > auditInterval {
			_ = n.auditChain(ctx, t) // nodes restart; awaitHealthy requires a complete audit
		}
		n.runHook()
		if !condition() {
			return fmt.Errorf("the chain is at height %d", n.audit.height)
		}
		return nil
	})
}

// query repeats a request to the chain until a node answers it.
func (n *network) query(t *testing.T, what string, request func(context.Context, chainview.Node) error) {
	t.Helper()
	observe.Until(t, limit, pollInterval, what, func(ctx context.Context) error {
		n.runHook()
		if err := n.auditChain(ctx, t); err != nil {
			return err
		}
		return request(ctx, n.chain())
	})
}

// runHook calls onPoll, which may itself wait.
func (n *network) runHook() {
	if hook := n.onPoll; hook != nil {
		n.onPoll = nil
		hook()
		n.onPoll = hook
	}
}

// auditChain fails the test on a double signature, an unplanned jailing or an unplanned halt. It
// returns an error if the chain could not be read.
func (n *network) auditChain(ctx context.Context, t *testing.T) error {
	t.Helper()
	a := n.audit
	a.polledAt = time.Now()
	err := cmp.Or(n.host, n).findHead(ctx, t)
	if a.height > 0 && !a.mayHalt(a.height) {
		require.Less(t, time.Since(a.grewAt), haltThreshold, "unplanned halt at height %d", a.height)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	blocks, err := n.chain().Blocks(ctx, a.last.Height+1, a.height)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		require.False(t, b.Evidence, "block %d has evidence of a double signature", b.Height)
		if b.Height > 3 && !a.mayHalt(b.Height) { // the first blocks wait for the pods to start
			require.Less(t, b.Time.Sub(a.last.Time), haltThreshold, "unplanned halt before block %d", b.Height)
		}
		a.last, a.txs = b, a.txs+b.Txs
	}
	if a.noSlashing {
		return nil
	}
	jailed, err := everJailed(ctx, n.chain())
	for _, address := range jailed {
		require.Contains(t, a.plannedJails, address, "the chain jailed a validator by height %d", a.height)
	}
	return err
}

// findHead selects the node that is furthest ahead. It keeps a node that makes progress.
func (n *network) findHead(ctx context.Context, t *testing.T) error {
	t.Helper()
	a := n.audit
	err := errors.New("no node answers at the chain's height")
	candidates := []string{a.pod}
	for _, p := range n.listPods(t, validatorSelector) {
		if _, failed := failedNodes.Load(p.Spec.NodeName); failed && p.Name == a.pod {
			candidates = candidates[1:]
		} else if p.Name != a.pod && reachable(&p) {
			candidates = append(candidates, p.Name)
		}
	}
	for _, pod := range candidates {
		// A request to a pod that has just been deleted can hang.
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		height, failure := n.node(pod).Height(short)
		cancel()
		switch {
		case failure != nil || height == 0:
		case height > a.height:
			a.pod, a.height, a.grewAt = pod, height, time.Now()
			return nil
		case height == a.height && err != nil:
			a.pod, err = pod, nil
		}
	}
	return err
}

// everJailed returns the consensus addresses that x/slashing has jailed, even if they are unjailed.
func everJailed(ctx context.Context, node chainview.Node) (addresses []string, err error) {
	var answer struct {
		Info []struct {
			Address     string
			JailedUntil time.Time `json:"jailed_until"`
		}
	}
	if err := node.REST(ctx, "cosmos/slashing/v1beta1/signing_infos", &answer); err != nil {
		return nil, err
	}
	for _, info := range answer.Info {
		if info.JailedUntil.Unix() <= 0 {
			continue
		}
		_, address, err := bech32.DecodeToBase256(info.Address)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, fmt.Sprintf("%X", address))
	}
	return addresses, nil
}

// auditRemainingBlocks audits the chain once more, if a node still answers.
func (n *network) auditRemainingBlocks(t *testing.T) {
	t.Helper()
	if err := n.auditChain(t.Context(), t); err != nil {
		t.Logf("the blocks after height %d are not audited: %v", n.audit.last.Height, err)
	}
}

// requireAudit waits until a node has served every block to the audit.
func (n *network) requireAudit(t *testing.T) {
	t.Helper()
	n.query(t, "the audit of the blocks", func(context.Context, chainview.Node) error { return nil })
}

func (n *network) height(t *testing.T) int64 {
	t.Helper()
	n.requireAudit(t)
	return n.audit.height
}

// transactions returns the number of transactions since the genesis.
func (n *network) transactions(t *testing.T) int64 {
	t.Helper()
	n.requireAudit(t)
	return n.audit.txs
}

// validatorSet returns the consensus addresses of the current validator set.
func (n *network) validatorSet(t *testing.T) []string {
	t.Helper()
	var powers map[string]int64
	n.query(t, "the validator set", func(ctx context.Context, node chainview.Node) (err error) {
		powers, err = node.Power(ctx, n.audit.height)
		return err
	})
	return slices.Sorted(maps.Keys(powers))
}

// awaitHealthy waits until every pod is ready and the whole validator set has signed new blocks.
func (n *network) awaitHealthy(t *testing.T) {
	t.Helper()
	const blocks = 3
	from := n.height(t)
	n.query(t, "signatures of all validators", func(ctx context.Context, node chainview.Node) error {
		for _, p := range n.listPods(t, validatorSelector) {
			if !isReady(&p) {
				return fmt.Errorf("pod %s is not ready", p.Name)
			}
		}
		return node.Lately(ctx, blocks, func(c chainview.Commit) bool { return c.Height > from && len(c.Signers) == c.Members })
	})
}
