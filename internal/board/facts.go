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
	// PollingSince is when the first viewer connected. The board does not poll without viewers, so the time before PollingSince does
	// not count toward staleAfter.
	PollingSince time.Time

	Network       *v1alpha1.ValidatorNetwork
	NetworkErr    error     // the error of the last read
	NetworkReadAt time.Time // the time of the last successful read

	Lock    *lock.HolderState // the lock that admits one operation at a time; nil if it cannot be read
	LockErr error

	// Pods are the nodes' pods, by ordinal. They are read mainly while a validator has a problem. PodsErr is the error
	// of that read.
	Pods    map[int]*corev1.Pod
	PodsErr error
	// NodesInUnreadableClusters are the chain nodes whose Kubernetes clusters could not be read. They are not in Pods,
	// but may be running.
	NodesInUnreadableClusters roster.Ordinals
	// Locations are where the pods ran when they were last read, by ordinal.
	Locations map[int]domains.Location

	Chain ChainObservation
	// FollowerProblems has a description of the problem of each queried follower (a sentry, RPC node or seed), by the follower's name.
	// The text is empty for a follower that is synced.
	FollowerProblems map[string]string
	// FullVerdict is the evaluation of the last full census, which is a query of every validator's pod, node and stake.
	// It is the zero value if no problem needs an explanation, or if the board lacks the permissions.
	FullVerdict   verdict.Verdict
	FullVerdictAt time.Time
	// Diagnosis is the cause of a halt. It is nil unless the chain is halted or no node responds.
	Diagnosis *census.Diagnosis
	// CommandContext adds the user's flags, such as the namespace, to the commands that the page shows.
	CommandContext remedy.Caller
	RestartCommand remedy.Command // see Options

	providedCensus *census.Census // set if the caller has taken a full census; Chain is then derived from it
}

// ChainObservation is what the chain nodes have reported about the chain.
type ChainObservation struct {
	// UnsupportedReason is the reason why this process cannot query the nodes at all; empty if it can.
	UnsupportedReason string
	// RespondedAt is the time of the last valid response from a node; zero before the first.
	RespondedAt time.Time
	// Errs are the nodes' errors, if the last poll has failed.
	Errs []error

	Height        int64
	LastBlockAt   time.Time     // when the latest block arrived
	BlockInterval time.Duration // the time between blocks
	Stopped       bool          // the chain produces no blocks
	Idle          bool          // the chain has stopped only because it waits for a transaction

	Set     chain.Set      // the validator set at Height, or a few blocks earlier
	Commits []chain.Commit // the latest commits, oldest first, without a gap
}

// pageState selects the page's headline.
type pageState int

const (
	producing pageState = iota // the chain produces blocks, or waits for a transaction
	chainHalted
	signersUnknown // the nodes respond, but their responses do not show which validators are signing
	loading        // the first responses have not arrived yet
	stale          // the data can no longer be refreshed
	noResponse     // no node has ever returned a valid response
	unsupported    // this process cannot query the nodes
	noValidators   // the ValidatorNetwork's status lists no validator
)

func (f *Facts) pageState() pageState {
	observed := f.Chain
	switch {
	case f.providedCensus != nil:
		return producing // signingStatus.refineState may correct this, for example to chainHalted
	case f.timeSinceRefresh(f.NetworkReadAt) >= staleAfter:
		return stale
	case len(f.Network.Status.Roster) == 0:
		return noValidators
	case observed.UnsupportedReason != "":
		return unsupported
	case observed.RespondedAt.IsZero() && len(observed.Errs) > 0:
		return noResponse
	case len(observed.Commits) == 0 || f.NetworkReadAt.Before(f.PollingSince):
		return loading
	case f.timeSinceRefresh(observed.RespondedAt) >= staleAfter:
		return stale
	case observed.RespondedAt.Before(f.PollingSince):
		return loading
	case observed.Stopped && !observed.Idle:
		return chainHalted
	}
	return producing
}

// timeSinceRefresh returns the time since lastRead. It does not count the time before the first viewer connected.
func (f *Facts) timeSinceRefresh(lastRead time.Time) time.Duration {
	if lastRead.Before(f.PollingSince) {
		lastRead = f.PollingSince
	}
	return f.Now.Sub(lastRead)
}

// oldestReadAt returns the time of the older of the last reads from the cluster and from the chain.
func (f *Facts) oldestReadAt() time.Time {
	if f.Chain.RespondedAt.IsZero() || f.NetworkReadAt.Before(f.Chain.RespondedAt) {
		return f.NetworkReadAt
	}
	return f.Chain.RespondedAt
}
