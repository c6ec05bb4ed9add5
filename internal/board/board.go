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
	"github.com/rollcall-dev/rollcall/internal/delay"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const (
	// clusterPollInterval is how often the board reads the ValidatorNetwork and the lock that admits one operation at a
	// time. It keeps the board below 60 requests a minute.
	clusterPollInterval = 2100 * time.Millisecond
	// viewerTimeout is how long a viewer counts as present after its last request. A hidden browser tab sends a request
	// every 15 seconds.
	viewerTimeout = 30 * time.Second
	// maxEndpoints limits the nodes that may be queried for blocks. Any one node reports the signatures of all
	// validators.
	maxEndpoints = 16
)

// Board polls one network, and serves its dashboard.
type Board struct {
	source  DataSource
	viewers viewers

	mu    sync.Mutex
	facts Facts

	// Only pollChain uses these fields. Most of them record what poller was built from, so that updatePoller can detect a change.
	poller            *blockPoller
	chainSpec         v1alpha1.ChainSpec
	polledOrdinals    []int    // the indexes, in the network, of the chain nodes that are polled
	polledClusters    []string // the Kubernetes cluster of each node in polledOrdinals
	unsupportedReason string   // why this process cannot query the nodes; if it is set, poller is nil
	followerSpecs     []v1alpha1.FollowerSpec

	followers followerClient // used only by checkFollowers

	locatedAt time.Time // when pollCluster last stored the pods' locations
}

// Options configure a Board.
type Options struct {
	// Caller has the flags, such as --context, that are added to the commands that the page shows. The board adds the
	// namespace.
	Caller remedy.Caller
	// RestartCommand is the command that the page advises after it has lost its connection.
	RestartCommand remedy.Command
}

// New returns the board of a network that the caller has just read. It sends no request.
func New(source DataSource, vnet *v1alpha1.ValidatorNetwork, options Options) *Board {
	options.Caller.Namespace, options.Caller.FlagsFirst = vnet.Namespace, true
	return &Board{source: source, viewers: viewers{requested: make(chan struct{})}, facts: Facts{
		Network: vnet, NetworkReadAt: time.Now(), CommandContext: options.Caller, RestartCommand: options.RestartCommand,
	}}
}

// Run polls the cluster and the chain while the page has a viewer. It returns when ctx ends.
func (b *Board) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { b.pollWhileViewed(ctx, b.pollCluster) })
	wg.Go(func() { b.pollWhileViewed(ctx, b.pollChain) })
	wg.Go(func() { b.pollWhileViewed(ctx, b.diagnose) })
	wg.Go(func() { b.pollWhileViewed(ctx, b.checkFollowers) })
	wg.Wait()
}

// PollOnce polls until it has enough data for one view, and returns that view. If ctx ends first, the view reports that
// no chain node has responded.
func (b *Board) PollOnce(ctx context.Context) View {
	b.viewers.recordRequest()
	b.pollCluster(ctx)
	for wait := b.pollChain(ctx); b.snapshot().pageState() == loading && delay.Sleep(ctx, wait); {
		wait = b.pollChain(ctx)
	}
	if b.snapshot().pageState() == loading {
		b.update(func(f *Facts) { f.Chain.Errs = append(f.Chain.Errs, errNoResponseInTime) })
	}
	if b.snapshot().needsPods() {
		b.pollCluster(ctx) // this time it also reads the pods
	}
	return Render(b.snapshot())
}

var errNoResponseInTime = fault.New(fault.Transient, "timed out waiting for a chain node to report signatures")

// pollWhileViewed calls poll repeatedly while the page has a viewer. poll returns the delay until its next call.
func (b *Board) pollWhileViewed(ctx context.Context, poll func(context.Context) time.Duration) {
	for b.viewers.waitForViewer(ctx) {
		delay.Sleep(ctx, poll(ctx))
	}
}

// snapshot returns a copy of the data that the board has collected.
func (b *Board) snapshot() *Facts {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.facts
	f.Now, f.PollingSince = time.Now(), b.viewers.pollingSince()
	if f.FullVerdictAt.Before(f.PollingSince) { // the result is outdated, because polling was suspended in between
		f.FullVerdict, f.FullVerdictAt = verdict.Verdict{}, time.Time{}
	}
	return &f
}

func (b *Board) update(change func(*Facts)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.facts)
}

// needsPods reports whether the pods must be read, because they could explain a problem such as a validator that is
// joining or not signing.
func (f *Facts) needsPods() bool {
	switch f.pageState() {
	case producing:
		return signingStatusOf(f).needsPods() || len(f.NodesInUnreadableClusters) > 0
	case chainHalted, noResponse, stale:
		return true
	}
	return false
}

// pollCluster reads the ValidatorNetwork, the lock and, if needed, the pods.
func (b *Board) pollCluster(ctx context.Context) time.Duration {
	vnet, err := b.source.Network(ctx)
	if err != nil {
		b.update(func(f *Facts) { f.NetworkErr = err })
		return clusterPollInterval
	}
	lockStatus, lockErr := b.source.Lock(ctx, vnet)
	b.update(func(f *Facts) {
		f.Network, f.NetworkErr, f.NetworkReadAt = vnet, nil, time.Now()
		f.Lock, f.LockErr = &lockStatus, lockErr
		if lockErr != nil {
			f.Lock = nil
		}
	})
	if !b.snapshot().needsPods() {
		b.update(func(f *Facts) { f.Pods, f.PodsErr = nil, nil })
		// No problem needs an explanation. The pods are still read every locationRefreshInterval, to show on which Kubernetes nodes and
		// in which zones they run.
		if b.source.Zones != nil && time.Since(b.locatedAt) >= locationRefreshInterval {
			pods, unreadable, _ := b.source.Pods(ctx, vnet) // the error is ignored, because the board works without permission to list pods
			b.update(func(f *Facts) { f.Pods, f.NodesInUnreadableClusters = pods, unreadable })
			b.storeLocations(ctx, pods)
		}
		return clusterPollInterval
	}
	pods, unreadable, err := b.source.Pods(ctx, vnet)
	b.update(func(f *Facts) { f.Pods, f.NodesInUnreadableClusters, f.PodsErr = pods, unreadable, err })
	b.storeLocations(ctx, pods)
	return clusterPollInterval
}

// pollChain reads the latest blocks from the chain nodes.
func (b *Board) pollChain(ctx context.Context) time.Duration {
	vnet := b.snapshot().Network
	if err := b.updatePoller(vnet); err != nil || b.poller == nil {
		b.update(func(f *Facts) {
			f.Chain = ChainObservation{UnsupportedReason: b.unsupportedReason}
			if err != nil {
				f.Chain.Errs = []error{err}
			}
		})
		return clusterPollInterval
	}
	observed, delay := b.poller.poll(ctx)
	if ctx.Err() == nil {
		b.update(func(f *Facts) { f.Chain = observed })
	}
	return delay
}

// updatePoller creates the block poller, and replaces it when the nodes or their addresses have changed.
func (b *Board) updatePoller(vnet *v1alpha1.ValidatorNetwork) error {
	ordinals := ordinalsToPoll(vnet)
	sameNodes := b.polledOrdinals != nil &&
		slices.Equal(ordinals, b.polledOrdinals) &&
		slices.Equal(clustersOf(vnet, ordinals), b.polledClusters)
	if sameNodes && reflect.DeepEqual(vnet.Spec.Chain, b.chainSpec) && slices.Equal(vnet.Spec.Workload.Followers, b.followerSpecs) {
		return nil
	}
	if len(ordinals) == 0 {
		b.poller, b.polledOrdinals = nil, nil
		return nil
	}
	client, endpoints, unsupported, err := b.source.ChainClient(vnet, ordinals)
	if err != nil {
		return err
	}
	previous := b.poller
	b.poller, b.unsupportedReason = nil, unsupported
	if unsupported == "" {
		b.poller = newBlockPoller(vnet.Spec.Chain.ChainID, client, endpoints)
		if previous != nil && reflect.DeepEqual(vnet.Spec.Chain, b.chainSpec) {
			b.poller.observed = previous.observed
			b.poller.haltDetector = previous.haltDetector
			b.poller.lowestHeight = previous.lowestHeight
		}
	}
	b.polledOrdinals, b.polledClusters = ordinals, clustersOf(vnet, ordinals)
	b.chainSpec, b.followerSpecs = *vnet.Spec.Chain.DeepCopy(), vnet.Spec.Workload.Followers
	return nil
}

// ordinalsToPoll returns the indexes of the nodes that are queried for blocks: the validators in the active set, or
// all validators if none is in it, and then the followers (sentries and RPC nodes).
func ordinalsToPoll(vnet *v1alpha1.ValidatorNetwork) (selected []int) {
	var all []int
	for _, entry := range vnet.Status.Roster {
		all = append(all, int(entry.Ordinal))
		if entry.JoinedHeight > 0 && entry.LeftHeight == 0 {
			selected = append(selected, int(entry.Ordinal))
		}
	}
	if len(selected) == 0 {
		selected = all
	}
	if len(selected) > 0 {
		selected = append(selected, roster.FollowersOf(vnet)...)
	}
	return selected[:min(len(selected), maxEndpoints)]
}

// viewers tracks whether any browser has the page open.
type viewers struct {
	mu            sync.Mutex
	activeSince   time.Time     // when the current period with viewers began
	lastRequestAt time.Time     // the time of the last request
	requested     chan struct{} // closed and replaced at each request
}

func (v *viewers) recordRequest() {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	if now.Sub(v.lastRequestAt) >= viewerTimeout {
		v.activeSince = now
	}
	v.lastRequestAt = now
	close(v.requested)
	v.requested = make(chan struct{})
}

func (v *viewers) pollingSince() time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.activeSince
}

// waitForViewer blocks until the page has a viewer. It returns false if ctx ends first.
func (v *viewers) waitForViewer(ctx context.Context) bool {
	for ctx.Err() == nil {
		v.mu.Lock()
		last, requested := v.lastRequestAt, v.requested
		v.mu.Unlock()
		if time.Since(last) < viewerTimeout {
			return true
		}
		select {
		case <-ctx.Done():
		case <-requested:
		}
	}
	return false
}
