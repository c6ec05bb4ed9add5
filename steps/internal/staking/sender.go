package staking

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// writeBatchingDelay is how long a status write waits for the other transactions of its batch. With a separate write
// for each transaction, the writes of a large batch would conflict, and the transactions would expire during the
// retries.
const writeBatchingDelay = 50 * time.Millisecond

// Sender sends the transactions of a batch of validators. Before each broadcast, it records the transaction in
// status.roster, the ValidatorNetwork's list of validators. If this process dies, a later run can then find the
// outcome. Transact may be called concurrently for different validators.
type Sender struct {
	session *step.Session
	batch   roster.Ordinals
	// lastSnapshot holds the state of the pods and the chain that checkRebroadcast has read last, or nil. It also acts
	// as a mutex: it is empty while a snapshot is taken.
	lastSnapshot chan *census.Census
	lag          commitLag // guarded by lastSnapshot

	mu sync.Mutex
	// openWrite is the write that still accepts transactions. newestWrite is the write that was started last. Both may
	// be nil.
	openWrite, newestWrite *rosterWrite
	// inFlightAfterClose holds the changes that Close makes to status.roster. It has an entry, by ordinal, for each
	// validator whose transaction from this Sender is no longer pending. The value replaces that transaction in the
	// status. It is normally nil. But if an earlier run has sent a transaction that may still be included, the value is
	// that earlier transaction.
	inFlightAfterClose map[int]*v1alpha1.InFlightTx
}

// rosterWrite is one status update that records several transactions.
type rosterWrite struct {
	txs  map[int]*v1alpha1.InFlightTx
	done chan struct{}
	err  error
}

// NewSender returns the Sender of one batch, for a run that holds the lock.
func NewSender(session *step.Session, batch ...int) *Sender {
	sender := &Sender{
		session:            session,
		batch:              slices.Sorted(slices.Values(batch)),
		lastSnapshot:       make(chan *census.Census, 1),
		inFlightAfterClose: map[int]*v1alpha1.InFlightTx{},
	}
	sender.lastSnapshot <- nil
	return sender
}

// origin returns the callbacks through which the adapter records, rechecks and settles a validator's transaction.
func (sender *Sender) origin(ordinal int, kind v1alpha1.TxKind) chain.Origin {
	origin, earlierTx := sender.session.TxOrigin(ordinal), network.InFlightTxOf(sender.session.Network, ordinal)
	origin.RecheckSafety = func(ctx context.Context) error { return sender.checkRebroadcast(ctx, kind) }
	if guardswitch.DisabledByTest("record-transactions") {
		return origin
	}
	origin.RecordTx = func(ctx context.Context, tx chain.InFlightTx) error {
		err := sender.recordTx(ctx, ordinal, network.ToStoredTx(kind, tx))
		if err != nil { // the write may have reached the API server despite the error, so let Close undo it
			const final = false
			origin.OnSettled(final)
		}
		return err
	}
	origin.OnSettled = func(final bool) {
		sender.mu.Lock()
		defer sender.mu.Unlock()
		// An earlier run may have sent the same change (earlierTx), which is still pending. final is true if the new
		// transaction was included, or its account sequence was used; earlierTx can then be forgotten. If final is
		// false, earlierTx may still be included, so Close must record it again.
		if final {
			earlierTx = nil
		}
		sender.inFlightAfterClose[ordinal] = earlierTx
	}
	return origin
}

// recordTx writes a transaction to status.roster, together with the transactions that arrive at the same time. The
// first caller performs the write, and the other callers wait for it.
func (sender *Sender) recordTx(ctx context.Context, ordinal int, tx *v1alpha1.InFlightTx) error {
	sender.mu.Lock()
	write, previous := sender.openWrite, sender.newestWrite
	isFirstCaller := write == nil
	if isFirstCaller {
		write = &rosterWrite{txs: map[int]*v1alpha1.InFlightTx{}, done: make(chan struct{})}
		sender.openWrite, sender.newestWrite = write, write
	}
	write.txs[ordinal] = tx
	delete(sender.inFlightAfterClose, ordinal)
	sender.mu.Unlock()
	if isFirstCaller {
		time.Sleep(writeBatchingDelay)
		if previous != nil {
			<-previous.done
		}
		sender.mu.Lock()
		sender.openWrite = nil
		sender.mu.Unlock()
		write.err = sender.write(ctx, write.txs)
		close(write.done)
	}
	<-write.done
	return write.err
}

// write stores txs in status.roster.
func (sender *Sender) write(ctx context.Context, txs map[int]*v1alpha1.InFlightTx) error {
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	_, err := sender.session.Store.UpdateStatus(ctx, sender.session.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		for ordinal, tx := range txs {
			network.SetInFlightTx(vnet, ordinal, sender.session.Layout.Cluster(ordinal), tx)
		}
		return true
	})
	return err
}

// Close removes the transactions whose outcome is known from status.roster, and refreshes the session's copy of that
// list. updateStatus makes further changes in the same write, and reports whether it has changed the status.
func (sender *Sender) Close(ctx context.Context, updateStatus func(*v1alpha1.ValidatorNetwork) bool) error {
	vnet, err := sender.session.Store.UpdateStatus(ctx, sender.session.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		for ordinal, tx := range sender.inFlightAfterClose {
			network.SetInFlightTx(vnet, ordinal, sender.session.Layout.Cluster(ordinal), tx)
		}
		return updateStatus(vnet) || len(sender.inFlightAfterClose) > 0
	})
	if err == nil {
		sender.session.Network.Status.Roster = vnet.Status.Roster
	}
	return err
}
