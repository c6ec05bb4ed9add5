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

// old is how long nothing could be read until the page reports that.
const old = 10 * time.Second

// Facts is what the board knows at one moment. All its times are of this process's clock.
type Facts struct {
	Now time.Time
	// Since is when the first viewer connected: before that nothing was read, and nothing is old.
	Since time.Time

	Network    *v1alpha1.ValidatorNetwork
	NetworkErr error // why it can't be read any more
	NetworkAt  time.Time

	Lock    *lock.Standing // nil when it can't be read
	LockErr error

	// Pods are those of the StatefulSet, by ordinal. They are read only while a validator
	// is missing; PodsErr is why they can't be.
	Pods    map[int]*corev1.Pod
	PodsErr error
	// Unknown are the nodes whose clusters could not be read. They are not in Pods, but may run.
	Unknown roster.Ordinals
	// Locations are where the pods ran when they were last read, by ordinal.
	Locations map[int]domains.Location

	Chain Chain
	// Followers has the problem of each queried follower by name; empty for one that follows the chain.
	Followers map[string]string
	// Examined is the verdict on a recent full census. It is the zero value while nothing needs an explanation, or
	// without the permissions.
	Examined   verdict.Verdict
	ExaminedAt time.Time
	// Diagnosis is nil unless the chain is halted or no node responds.
	Diagnosis *census.Diagnosis
	// Caller renders the commands that the page shows.
	Caller remedy.Caller

	census *census.Census // of a caller that has taken one; Chain then repeats it
}

// Chain is what the nodes have reported.
type Chain struct {
	// Unasked is why this process cannot query the nodes at all.
	Unasked string
	// HeardAt is when one last gave a sound answer, zero before the first. Errs are the
	// answers of the others, or why there was none, once all have been asked.
	HeardAt time.Time
	Errs    []error

	Height   int64
	GrewAt   time.Time // when the last block came
	Interval time.Duration
	Stands   bool // no block is to be expected
	Idle     bool // but only for want of transactions

	Set     chain.Set      // at Height, or a little before
	Commits []chain.Commit // the last ones, oldest first, without a gap
}

// state is what the headline is about.
type state int

const (
	producing state = iota
	chainHalted
	undecided // the nodes respond, but do not show who signs now
	beginning // nothing is known yet, and nothing is wrong
	stale     // nothing can be read any more
	unheard   // no node has ever given a sound answer
	unasked   // none can be asked from here
	empty     // no validator is recorded
)

func (f *Facts) state() state {
	c := f.Chain
	switch {
	case f.census != nil:
		return producing // the verdict refines it
	case f.silence(f.NetworkAt) >= old:
		return stale
	case len(f.Network.Status.Roster) == 0:
		return empty
	case c.Unasked != "":
		return unasked
	case c.HeardAt.IsZero() && len(c.Errs) > 0:
		return unheard
	case len(c.Commits) == 0 || f.NetworkAt.Before(f.Since):
		return beginning
	case f.silence(c.HeardAt) >= old:
		return stale
	case c.HeardAt.Before(f.Since):
		return beginning
	case c.Stands && !c.Idle:
		return chainHalted
	}
	return producing
}

// silence is how long something was not read while the page had a viewer.
func (f *Facts) silence(last time.Time) time.Duration {
	if last.Before(f.Since) {
		last = f.Since
	}
	return f.Now.Sub(last)
}

// readAt is when the picture was last complete.
func (f *Facts) readAt() time.Time {
	if f.Chain.HeardAt.IsZero() || f.NetworkAt.Before(f.Chain.HeardAt) {
		return f.NetworkAt
	}
	return f.Chain.HeardAt
}
