package sim

import (
	"context"
	"errors"
	"hash/fnv"
	"math/rand/v2"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file has the faults that occur at a rate: failed and slow requests, and missed votes.

// The rows of noiseTable.
const (
	failedRead     = "a read of the Kubernetes API fails"
	slowRead       = "a read of the Kubernetes API is slow"
	failedWrite    = "a write to the Kubernetes API fails"
	lostReply      = "the reply to a write is lost"
	failedQuery    = "a query to a node fails"
	slowQuery      = "a query to a node is slow"
	missedVote     = "a vote misses its block"
	endedUnbonding = "an unbonding ends"
	revertedWrite  = "a GitOps tool reverts a write"
)

var noiseRows = []string{failedRead, slowRead, failedWrite, lostReply, failedQuery, slowQuery, missedVote, endedUnbonding, revertedWrite}

// slowRequest is the time that a slow request takes. The odd part keeps its end apart from every event.
const slowRequest = 900*time.Millisecond + 13*time.Microsecond

// noise decides which requests are hit.
type noise struct {
	mu   sync.Mutex
	seed uint64
	on   bool
	hit  map[string]int // by row
}

// hits reports whether a request to a target is hit. The order of concurrent requests varies, so
// only the time and the target decide.
func (n *noise) hits(row string, percent int, target string) bool {
	if percent == 0 {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	hash := fnv.New64a()
	hash.Write([]byte(row + target))
	hits := n.on && rand.NewPCG(n.seed^hash.Sum64(), uint64(time.Now().UnixNano())).Uint64()%100 < uint64(percent)
	if hits {
		n.hit[row]++
	}
	return hits
}

func (w *world) startNoise(seed uint64) {
	w.noise.mu.Lock()
	defer w.noise.mu.Unlock()
	w.noise.seed, w.noise.on, w.noise.hit = seed, true, map[string]int{}
	if w.MissedVotes == 0 {
		return
	}
	w.chain.Late = func() bool {
		late := w.random.IntN(100) < w.MissedVotes
		if late {
			w.count(noiseTable, missedVote, occurred)
		}
		return late
	}
}

func (w *world) stopNoise() {
	w.noise.mu.Lock()
	defer w.noise.mu.Unlock()
	for row, n := range w.noise.hit {
		w.Statistics.add(noiseTable, row, occurred, n)
	}
	w.noise.on, w.noise.hit, w.chain.Late = false, nil, nil
}

// unreliable lets a write fail before or after it takes effect.
func (p *process) unreliable(what string, serve func() error) func() error {
	return func() error {
		if p.w.noise.hits(failedWrite, p.w.FailedWrites, p.job.name+what) {
			return apierrors.NewInternalError(errors.New("etcdserver: leader changed"))
		}
		err := serve()
		if err == nil && p.w.noise.hits(lostReply, p.w.LostReplies, p.job.name+what) {
			return errLostReply
		}
		return err
	}
}

// Deliver implements cluster.Caller. Only reads of the workloads and their Secrets are slow.
func (p *process) Deliver(ctx context.Context, r cluster.Resource) error {
	if r == cluster.Locks || r == cluster.Networks || r == cluster.Jobs {
		return nil
	}
	return p.delay(ctx, slowRead, p.w.SlowReads, p.job.name+string(r))
}

// delay holds back a request or an answer that is hit.
func (p *process) delay(ctx context.Context, row string, percent int, target string) error {
	if !p.w.noise.hits(row, percent, target) {
		return nil
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(slowRequest):
		return nil
	}
}

// answerAge is how much older than in the demo the facts of a decision may be. No check can see a
// fault that occurs after its last read.
func (w *world) answerAge() time.Duration {
	if w.SlowReads+w.SlowQueries == 0 {
		return 0
	}
	return 3 * slowRequest
}
