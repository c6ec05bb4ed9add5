package board

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

// staleAfter is how long data may go without a refresh before the page reports it as stale.
const staleAfter = 10 * time.Second

// Facts is the data that the board has collected at one moment. All times are from this process's clock.
type Facts struct {
	Now time.Time
	// Since is when the first viewer connected. The board does not poll without viewers, so earlier time does not count
	// toward staleAfter.
	Since time.Time

	Network    *v1alpha1.ValidatorNetwork
	NetworkErr error     // the error of the last read
	NetworkAt  time.Time // the time of the last successful read

	Lock    *lock.Standing // nil if the lock cannot be read
	LockErr error

	// Pods are the nodes' pods, by ordinal (a node's index in the network). They are read mainly while a validator has a
	// problem. PodsErr is the error of that read.
	Pods    map[int]*corev1.Pod
	PodsErr error
	// Unknown are the nodes whose clusters could not be read. They are not in Pods, but may run.
	Unknown roster.Ordinals
	// Locations are where the pods ran when they were last read, by ordinal.
	Locations map[int]domains.Location

	Chain Chain
	// Followers has the problem of each queried follower (a sentry, RPC node or seed) by name. The text is empty for a
	// follower that is synced.
	Followers map[string]string
	// Examined is the result of the last full census, which queries every validator's pod, node and stake. It is the
	// zero value if no problem needs an explanation, or if the board lacks the permissions.
	Examined   verdict.Verdict
	ExaminedAt time.Time
	// Diagnosis is nil unless the chain is halted or no node responds.
	Diagnosis *census.Diagnosis
	// Caller renders the commands that the page shows.
	Caller remedy.Caller

	census *census.Census // set if the caller has taken a full census; Chain is then derived from it
}

// Chain is what the nodes have reported.
type Chain struct {
	// Unsupported is the reason why this process cannot query the nodes at all; empty if it can.
	Unsupported string
	// RespondedAt is the time of the last valid response from a node; zero before the first.
	RespondedAt time.Time
	// Errs are the nodes' errors, if the last poll has failed.
	Errs []error

	Height      int64
	LastBlockAt time.Time     // when the latest block arrived
	Interval    time.Duration // the time between blocks
	Stopped     bool          // the chain produces no blocks
	Idle        bool          // the chain has stopped only because it waits for a transaction

	Set     chain.Set      // at Height, or a little before
	Commits []chain.Commit // the latest commits, oldest first, without a gap
}

// state selects the page's headline.
type state int

const (
	producing state = iota // the chain produces blocks, or waits for a transaction
	chainHalted
	signersUnknown // the nodes respond, but their responses do not show which validators are signing
	loading        // the first responses have not arrived yet
	stale          // the data can no longer be refreshed
	noResponse     // no node has ever returned a valid response
	unsupported    // this process cannot query the nodes
	noValidators   // the ValidatorNetwork's status lists no validator
)

func (f *Facts) state() state {
	c := f.Chain
	switch {
	case f.census != nil:
		return producing // signers.refine may change this state
	case f.unrefreshedFor(f.NetworkAt) >= staleAfter:
		return stale
	case len(f.Network.Status.Roster) == 0:
		return noValidators
	case c.Unsupported != "":
		return unsupported
	case c.RespondedAt.IsZero() && len(c.Errs) > 0:
		return noResponse
	case len(c.Commits) == 0 || f.NetworkAt.Before(f.Since):
		return loading
	case f.unrefreshedFor(c.RespondedAt) >= staleAfter:
		return stale
	case c.RespondedAt.Before(f.Since):
		return loading
	case c.Stopped && !c.Idle:
		return chainHalted
	}
	return producing
}

// unrefreshedFor returns the time since the last read, without the time before the first viewer connected.
func (f *Facts) unrefreshedFor(last time.Time) time.Duration {
	if last.Before(f.Since) {
		last = f.Since
	}
	return f.Now.Sub(last)
}

// readAt returns the time of the older of the last reads from the cluster and from the chain.
func (f *Facts) readAt() time.Time {
	if f.Chain.RespondedAt.IsZero() || f.NetworkAt.Before(f.Chain.RespondedAt) {
		return f.NetworkAt
	}
	return f.Chain.RespondedAt
}
