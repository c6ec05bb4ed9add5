package staking

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// gatherDelay is how long a status write waits for the other transactions of its batch. With one write for each
// transaction, a large batch would reach its timeout heights while it retries conflicts.
const gatherDelay = 50 * time.Millisecond

// Sender records each transaction in the ValidatorNetwork's status.roster before its broadcast, so that a later run
// can find its outcome. Transact may be called concurrently for different validators.
type Sender struct {
	s     *step.Session
	batch roster.Ordinals
	// census holds the last snapshot that recheck has taken, or nil. It also acts as a mutex: it is empty while a
	// snapshot is taken.
	census chan *census.Census

	mu sync.Mutex
	// next is the write that still accepts transactions, and last is the newest write. Both may be nil.
	next, last *rosterWrite
	// settled holds, by ordinal, the value that Close stores in place of a finished transaction: nil, or an earlier
	// transaction that may still be included.
	settled map[int]*v1alpha1.InFlightTx
}

// rosterWrite is one status update that records several transactions.
type rosterWrite struct {
	txs  map[int]*v1alpha1.InFlightTx
	done chan struct{}
	err  error
}

// NewSender returns the Sender of one batch, for a run that holds the lock.
func NewSender(s *step.Session, batch ...int) *Sender {
	x := &Sender{s: s, batch: slices.Sorted(slices.Values(batch)), census: make(chan *census.Census, 1), settled: map[int]*v1alpha1.InFlightTx{}}
	x.census <- nil
	return x
}

// origin returns the callbacks through which the adapter records, rechecks and settles a validator's transaction.
func (x *Sender) origin(ordinal int, kind v1alpha1.TxKind) chain.Origin {
	origin, earlier := x.s.Origin(ordinal), network.InFlight(x.s.Network, ordinal)
	origin.Recheck = func(ctx context.Context) error { return x.recheck(ctx, kind) }
	if control.Disabled("record-transactions") {
		return origin
	}
	origin.Record = func(ctx context.Context, tx chain.InFlight) error {
		err := x.record(ctx, ordinal, network.StoredTx(kind, tx))
		if err != nil { // the write may have succeeded
			origin.Settled(false)
		}
		return err
	}
	origin.Settled = func(final bool) {
		x.mu.Lock()
		defer x.mu.Unlock()
		// Unless the result is final, an earlier transaction that this one repeats may still be included, and stays
		// recorded.
		if final {
			earlier = nil
		}
		x.settled[ordinal] = earlier
	}
	return origin
}

// record writes a transaction to the roster, together with those that arrive at the same time.
func (x *Sender) record(ctx context.Context, ordinal int, tx *v1alpha1.InFlightTx) error {
	x.mu.Lock()
	w, previous, first := x.next, x.last, x.next == nil
	if first {
		w = &rosterWrite{txs: map[int]*v1alpha1.InFlightTx{}, done: make(chan struct{})}
		x.next, x.last = w, w
	}
	w.txs[ordinal] = tx
	delete(x.settled, ordinal)
	x.mu.Unlock()
	if first {
		time.Sleep(gatherDelay)
		if previous != nil {
			<-previous.done
		}
		x.mu.Lock()
		x.next = nil
		x.mu.Unlock()
		w.err = x.write(ctx, w.txs)
		close(w.done)
	}
	<-w.done
	return w.err
}

func (x *Sender) write(ctx context.Context, txs map[int]*v1alpha1.InFlightTx) error {
	n, err := x.s.Store.UpdateStatus(ctx, x.s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		for o, tx := range txs {
			network.SetInFlight(n, o, x.s.Order.Cluster(o), tx)
		}
		return true
	})
	if err != nil {
		return err
	}
	for o := range txs {
		if network.InFlight(n, o) == nil { // the API server prunes unknown fields
			return fault.New(fault.Config, "the ValidatorNetwork CRD has no field status.roster.inFlight, so no later run could wait for the transaction").
				Hint("update the CRDs: %s", remedy.UpdateCRDs())
		}
	}
	return nil
}

// Close removes the records of the transactions whose outcome is known, and refreshes the session's
// roster. note adds to the same write, and reports whether it has changed the status.
func (x *Sender) Close(ctx context.Context, note func(*v1alpha1.ValidatorNetwork) bool) error {
	n, err := x.s.Store.UpdateStatus(ctx, x.s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		for o, tx := range x.settled {
			network.SetInFlight(n, o, x.s.Order.Cluster(o), tx)
		}
		return note(n) || len(x.settled) > 0
	})
	if err == nil {
		x.s.Network.Status.Roster = n.Status.Roster
	}
	return err
}
