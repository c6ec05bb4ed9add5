// Package board serves a read-only web dashboard for a network. It shows which validators are
// signing, how many more failures the chain tolerates, and which operation is in progress.
//
// The load on the cluster and the chain nodes does not depend on the number of viewers, and is
// zero without viewers. Data that cannot be refreshed is marked as stale after ten seconds.
// Names, reasons and node responses reach the browser as text, never as markup. The board has no
// authentication: any client that can reach the port can view it.
package board

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const (
	// recordEvery is how often the record and the lock are read: less than 60 requests a minute.
	recordEvery = 2100 * time.Millisecond
	// attention is how long somebody who has asked counts as looking. A hidden tab asks
	// every 15 seconds.
	attention = 30 * time.Second
	// witnesses is of how many nodes one is asked: they only tell of all the others.
	witnesses = 16
)

// Board is one network's.
type Board struct {
	source  Source
	viewers viewers

	mu    sync.Mutex
	facts Facts

	chain  *blocks // of the loop that follows the chain
	spec   v1alpha1.ChainSpec
	asked  []int
	where  []string // the clusters of asked
	unable string
	listed []v1alpha1.FollowerSpec

	followers followerRoute // of the loop that checks the followers

	located time.Time // when the loop that reads the cluster last noted the pods' locations
}

// Options of a board.
type Options struct {
	// Caller has the flags of the commands that the page shows. The board adds the namespace.
	Caller remedy.Caller
}

// New returns the board of a network that has just been read. Nothing is asked yet.
func New(s Source, n *v1alpha1.ValidatorNetwork, o Options) *Board {
	o.Caller.Namespace, o.Caller.FlagsFirst = n.Namespace, true
	return &Board{source: s, viewers: viewers{came: make(chan struct{})}, facts: Facts{
		Network: n, NetworkAt: time.Now(), Caller: o.Caller,
	}}
}

// Run reads while somebody looks, until ctx ends.
func (b *Board) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { b.loop(ctx, b.record) })
	wg.Go(func() { b.loop(ctx, b.follow) })
	wg.Go(func() { b.loop(ctx, b.diagnose) })
	wg.Go(func() { b.loop(ctx, b.checkFollowers) })
	wg.Wait()
}

// Look reads once, for one picture. Nodes that have told nothing when ctx ends give no
// sound answer.
func (b *Board) Look(ctx context.Context) Picture {
	b.viewers.note()
	b.record(ctx)
	for pause := b.follow(ctx); b.now().state() == beginning && sleep(ctx, pause); {
		pause = b.follow(ctx)
	}
	if b.now().state() == beginning {
		b.note(func(f *Facts) { f.Chain.Errs = append(f.Chain.Errs, errSlow) })
	}
	if b.now().troubled() {
		b.record(ctx) // the pods, too
	}
	return Say(b.now())
}

var errSlow = fault.New(fault.Transient, "timed out waiting for a chain node to report signatures")

func (b *Board) loop(ctx context.Context, read func(context.Context) time.Duration) {
	for b.viewers.wait(ctx) {
		sleep(ctx, read(ctx))
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// now returns the facts as they are at this moment.
func (b *Board) now() *Facts {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.facts
	f.Now, f.Since = time.Now(), b.viewers.since()
	if f.ExaminedAt.Before(f.Since) { // it predates a time without viewers
		f.Examined, f.ExaminedAt = verdict.Verdict{}, time.Time{}
	}
	return &f
}

func (b *Board) note(change func(*Facts)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.facts)
}

// troubled reports whether somebody is missing or on its way: then the pods tell more.
func (f *Facts) troubled() bool {
	switch f.state() {
	case producing:
		return signersOf(f).needsPods() || len(f.Unknown) > 0
	case chainHalted, unheard, stale:
		return true
	}
	return false
}

// record reads what Kubernetes knows.
func (b *Board) record(ctx context.Context) time.Duration {
	n, err := b.source.Network(ctx)
	if err != nil {
		b.note(func(f *Facts) { f.NetworkErr = err })
		return recordEvery
	}
	l, lerr := b.source.Lock(ctx, n)
	b.note(func(f *Facts) {
		f.Network, f.NetworkErr, f.NetworkAt = n, nil, time.Now()
		f.Lock, f.LockErr = &l, lerr
		if lerr != nil {
			f.Lock = nil
		}
	})
	if !b.now().troubled() {
		b.note(func(f *Facts) { f.Pods, f.PodsErr = nil, nil })
		if b.source.Zones != nil && time.Since(b.located) >= locateEvery {
			pods, unknown, _ := b.source.Pods(ctx, n) // the permission is optional
			b.note(func(f *Facts) { f.Pods, f.Unknown = pods, unknown })
			b.locate(ctx, pods)
		}
		return recordEvery
	}
	pods, unknown, err := b.source.Pods(ctx, n)
	b.note(func(f *Facts) { f.Pods, f.Unknown, f.PodsErr = pods, unknown, err })
	b.locate(ctx, pods)
	return recordEvery
}

// follow reads what the nodes know.
func (b *Board) follow(ctx context.Context) time.Duration {
	n := b.now().Network
	if err := b.reach(n); err != nil || b.chain == nil {
		b.note(func(f *Facts) {
			f.Chain = Chain{Unasked: b.unable}
			if err != nil {
				f.Chain.Errs = []error{err}
			}
		})
		return recordEvery
	}
	c, pause := b.chain.look(ctx)
	if ctx.Err() == nil {
		b.note(func(f *Facts) { f.Chain = c })
	}
	return pause
}

// reach finds the way to the nodes, again when the network has another one or other
// validators.
func (b *Board) reach(n *v1alpha1.ValidatorNetwork) error {
	ordinals := ordinals(n)
	if b.asked != nil && slices.Equal(ordinals, b.asked) && slices.Equal(clustersOf(n, ordinals), b.where) && reflect.DeepEqual(n.Spec.Chain, b.spec) &&
		slices.Equal(n.Spec.Workload.Followers, b.listed) {
		return nil
	}
	if len(ordinals) == 0 {
		b.chain, b.asked = nil, nil
		return nil
	}
	nodes, endpoints, unasked, err := b.source.Nodes(n, ordinals)
	if err != nil {
		return err
	}
	before := b.chain
	b.chain, b.unable = nil, unasked
	if unasked == "" {
		b.chain = newBlocks(n.Spec.Chain.ChainID, nodes, endpoints)
		if before != nil && reflect.DeepEqual(n.Spec.Chain, b.spec) {
			b.chain.found, b.chain.seen, b.chain.past = before.found, before.seen, before.past
		}
	}
	b.asked, b.where, b.spec, b.listed = ordinals, clustersOf(n, ordinals), *n.Spec.Chain.DeepCopy(), n.Spec.Workload.Followers
	return nil
}

// ordinals returns the nodes that are queried for blocks: validators, preferably in consensus, and then followers.
func ordinals(n *v1alpha1.ValidatorNetwork) (in []int) {
	var all []int
	for _, e := range n.Status.Roster {
		all = append(all, int(e.Ordinal))
		if e.JoinedHeight > 0 && e.LeftHeight == 0 {
			in = append(in, int(e.Ordinal))
		}
	}
	if len(in) == 0 {
		in = all
	}
	if len(in) > 0 {
		in = append(in, roster.FollowersOf(n)...)
	}
	return in[:min(len(in), witnesses)]
}

// viewers knows whether somebody looks.
type viewers struct {
	mu    sync.Mutex
	first time.Time     // when this time of looking began
	last  time.Time     // when somebody asked last
	came  chan struct{} // closed when somebody asks
}

func (v *viewers) note() {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	if now.Sub(v.last) >= attention {
		v.first = now
	}
	v.last = now
	close(v.came)
	v.came = make(chan struct{})
}

func (v *viewers) since() time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.first
}

// wait returns when somebody looks, or false when ctx ends.
func (v *viewers) wait(ctx context.Context) bool {
	for ctx.Err() == nil {
		v.mu.Lock()
		last, came := v.last, v.came
		v.mu.Unlock()
		if time.Since(last) < attention {
			return true
		}
		select {
		case <-ctx.Done():
		case <-came:
		}
	}
	return false
}
