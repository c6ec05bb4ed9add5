package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/sethvargo/go-retry"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// This file implements the double-sign guard. Before the chain binary starts, the guard asks peers whether
// another process signs with the same consensus key.

const (
	// guardCommits is how many of the newest commits the guard searches for a vote.
	guardCommits   = 20
	requestTimeout = 2 * time.Second
	retryEvery     = time.Second
	// slowPeerGrace is how long the other peers may take once a synced peer has responded.
	slowPeerGrace = 300 * time.Millisecond
	// publicSlowPeerGrace replaces slowPeerGrace for public RPC nodes.
	publicSlowPeerGrace = time.Second
)

// These errors mean that a peer has shown no vote, but has not proven that there is none.
var (
	errPartial = errors.New("its answer is incomplete")
	errPruned  = errors.New("it has only some of the latest blocks")
)

// localNode describes the node in this pod: its consensus key, its chain, and the peers that it can query.
type localNode struct {
	name, address, chainID string
	// lastSigned is the height in the volume's signing state for this key; 0 if it has none.
	lastSigned int64
	// returning is true when the key was last used by a remote signer, not by this volume.
	returning bool
	// inGenesis is true for a validator of the genesis. At the chain's first start it has no peer to ask, and must
	// start anyway.
	inGenesis bool
	// peerHosts are the DNS names of the network's other nodes, or the URLs of public RPC nodes.
	peerHosts []string
	// initialHeight is the height of the chain's first block.
	initialHeight int64
	// request is the resync whose minimum signing height applies; the zero value if there is none.
	request nodeapi.Resync
}

// peer is a node of the same chain that has reported its status.
type peer struct {
	chains.Node
	name string // safe to print
	rpc  chains.Endpoint
}

// checkDoubleSign returns nil if the key may be used. CometBFT saves its signing state before it sends a vote, so a
// vote above that state comes from another signer, and an ordinary restart never finds such a vote. CometBFT's
// double_sign_check_height cannot replace this check, because it searches only the node's own blocks.
//
// If no synced peer responds, a node whose volume has signed starts anyway, because all validators may restart
// together. So does a genesis validator. Other nodes wait for a peer. No node starts after an incomplete response
// from a synced peer.
func (n localNode) checkDoubleSign(ctx context.Context, wait time.Duration, log *slog.Logger) error {
	client := n.client() // it caches commits, so each attempt continues the previous one
	var partial error
	deadline := time.Now().Add(wait)
	return retry.Do(ctx, retry.WithMaxDuration(wait, retry.NewConstant(retryEvery)), func(ctx context.Context) error {
		err := n.search(ctx, client)
		// A public RPC node that fails after an incomplete response is still running, so its response still counts.
		// A node of this network may have been stopped in the meantime.
		if errors.Is(err, errPartial) {
			partial = err
		} else if !n.usesPublicRPC() {
			partial = nil
		}
		switch {
		case err == nil || fault.Is(err, fault.Refused):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case partial != nil:
			return retry.RetryableError(n.unverifiedError(partial))
		case errors.Is(err, comet.ErrRateLimited) && time.Until(deadline) > 2*retryEvery: // retry
		case n.lastSigned > 0 && !n.returning:
			log.Warn("no peer can report whether the key signs elsewhere: starting from the volume's signing state",
				"validator", n.name, "lastSigned", n.lastSigned, "error", err)
			return nil
		case fault.Is(err, fault.Config):
			return err
		case n.inGenesis && !n.returning:
			log.Info("no peer can report whether the key signs elsewhere: assuming that this is the network's first start",
				"validator", n.name)
			return nil
		}
		return retry.RetryableError(
			fault.New(fault.Transient, "no peer can report whether the key of %s signs elsewhere: %w", n.name, err))
	})
}

func (n localNode) unverifiedError(cause error) error {
	advice := "start or resync another validator's node"
	if n.usesPublicRPC() {
		advice = "add an RPC node without such a limit to --rpc"
	}
	return fault.New(fault.Transient, "cannot rule out that the key of %s signs elsewhere: %s",
		n.name, fault.Clip(cause.Error(), maxCause)).
		Hint("the container tries again; if this persists, %s, or, "+
			"only if no other process has the key, add --double-sign-guard=false to rollcall-node run", advice)
}

// usesPublicRPC reports whether the peers are public RPC nodes, which third parties operate.
func (n localNode) usesPublicRPC() bool { return slices.ContainsFunc(n.peerHosts, isURL) }

func isURL(host string) bool { return strings.Contains(host, "://") }

// client returns an RPC client for the peers. Public RPC nodes get the client's settings for third-party endpoints
// (see comet.Witnesses).
func (n localNode) client() *comet.Client {
	if !n.usesPublicRPC() {
		return comet.New(comet.WithTimeout(requestTimeout))
	}
	var endpoints []chains.Endpoint
	for _, host := range n.peerHosts {
		endpoints = append(endpoints, rpcOf(host))
	}
	return comet.New(comet.Witnesses(endpoints...))
}

// search returns nil if a synced peer shows that no other process uses the key. It returns a Refused error if
// another process uses the key, and any other error if no peer can answer the question.
func (n localNode) search(ctx context.Context, client *comet.Client) error {
	peers, failed := n.queryPeers(ctx, client)
	err := n.searchAmong(ctx, client, peers)
	inconclusive := errors.Is(err, errPartial) || errors.Is(err, errPruned)
	if inconclusive && len(peers) < len(n.peerHosts) { // a slower peer may give a complete response
		all, _ := n.queryPeersWithin(ctx, client, time.Minute) // longer than the timeout of any request
		slower := slices.DeleteFunc(all, func(p peer) bool {
			return slices.ContainsFunc(peers, func(asked peer) bool { return asked.rpc == p.rpc })
		})
		slowerErr := n.searchAmong(ctx, client, slower)
		if slowerErr == nil || fault.Is(slowerErr, fault.Refused) {
			return slowerErr
		}
		err = errors.Join(err, slowerErr)
	}
	switch {
	case err == nil || fault.Is(err, fault.Refused):
		return err
	case errors.Is(err, errPruned) && !errors.Is(err, errPartial):
		return nil // an active signer appears in the newest blocks, and all peers may have pruned the older blocks
	}
	return errors.Join(failed, err)
}

// searchAmong queries the peers in order, until a synced peer gives a complete response or any peer shows a vote.
func (n localNode) searchAmong(ctx context.Context, client *comet.Client, peers []peer) (err error) {
	for _, p := range peers {
		if p.Address == n.address {
			return fault.New(fault.Refused, "refusing to start %s: consensus key %s is loaded by the node at %s", n.name, n.address, p.name).
				Hint("stop one of the two nodes permanently, or give that node another key")
		}
	}
	for _, p := range peers {
		failed := n.searchPeer(ctx, client, p)
		if failed == nil || fault.Is(failed, fault.Refused) {
			return failed
		}
		err = errors.Join(failed, err)
	}
	return cmp.Or(err, errors.New("no synced node responds"))
}

// searchPeer returns nil if the peer shows that no other process uses the key.
func (n localNode) searchPeer(ctx context.Context, client *comet.Client, p peer) error {
	voted, err := n.lastVote(ctx, client, p)
	switch {
	case voted > n.lastSigned:
		return n.signsElsewhereError(voted, p)
	case p.CatchingUp:
		return fmt.Errorf("%s is still catching up, at height %d", p.name, p.Height)
	case n.returning && (err == nil || errors.Is(err, errPruned)):
		err = cmp.Or(n.requireInValidatorSet(ctx, client, p), err)
	}
	switch {
	case err == nil || fault.Is(err, fault.Refused):
		return err
	case errors.Is(err, errPruned):
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return fmt.Errorf("%s responds, but %w: %s", p.name, errPartial, err.Error())
}

func (n localNode) signsElsewhereError(voted int64, p peer) error {
	const ifHalted = "for a halted chain, see images/rollcall-node/README.md#double-sign-guard"
	if n.lastSigned == 0 {
		return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
			"but this volume has never signed", n.name, n.address, voted, p.Height).
			Hint("if another process uses the key, stop that process; if the volume was lost, "+
				"the node starts after %d blocks without a signature from the key; %s", guardCommits, ifHalted)
	}
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
		"but this volume last signed at height %d", n.name, n.address, voted, p.Height, n.lastSigned).
		Hint("another process uses the key, or this volume is an older copy; stop the other signer permanently; "+
			"this node starts after %d blocks without a signature from the key; %s", guardCommits, ifHalted)
}

// requireInValidatorSet refuses a key that returns from a remote signer while it is outside the validator set. Such
// a key cannot vote, so the absence of votes does not show that the remote signer has stopped.
func (n localNode) requireInValidatorSet(ctx context.Context, client *comet.Client, p peer) error {
	set, err := client.Set(ctx, p.rpc, p.Height)
	if err != nil {
		return err
	}
	if _, member := set.Find(n.address); member {
		return nil
	}
	return handedOver(n.name, n.address, n.lastSigned)
}

// queryPeers requests the status of all hosts concurrently. It returns the peers that are on this chain, highest
// block first. The error describes the other hosts.
func (n localNode) queryPeers(ctx context.Context, client *comet.Client) ([]peer, error) {
	if n.usesPublicRPC() {
		return n.queryPeersWithin(ctx, client, publicSlowPeerGrace)
	}
	return n.queryPeersWithin(ctx, client, slowPeerGrace)
}

// queryPeersWithin is like queryPeers. Once a synced peer has responded, it waits at most grace for the other
// hosts.
func (n localNode) queryPeersWithin(ctx context.Context, client *comet.Client, grace time.Duration) (peers []peer, failed error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		peer
		err error
	}
	answers := make(chan answer, len(n.peerHosts))
	for _, host := range n.peerHosts {
		go func() {
			p, err := statusOf(ctx, client, host, n.chainID)
			answers <- answer{p, err}
		}()
	}
	var graceExpired <-chan time.Time
	var otherChain error
collect:
	for range n.peerHosts {
		select {
		case <-graceExpired:
			break collect
		case a := <-answers:
			switch {
			case fault.Is(a.err, fault.Config):
				otherChain = a.err
			case a.err != nil:
				failed = errors.Join(failed, a.err)
			default:
				peers = append(peers, a.peer)
				if graceExpired == nil && !a.CatchingUp {
					graceExpired = time.After(grace)
				}
			}
		}
	}
	slices.SortStableFunc(peers, func(a, b peer) int { return cmp.Compare(b.Height, a.Height) })
	return peers, errors.Join(otherChain, failed)
}

// statusOf requests one host's status. The error is a fault.Config if the host is on another chain.
func statusOf(ctx context.Context, client *comet.Client, host, chainID string) (p peer, err error) {
	p = peer{name: host, rpc: rpcOf(host)}
	if isURL(host) {
		p.name = p.rpc.String() // without the API key that the URL may have
	}
	p.Node, err = client.Status(ctx, p.rpc)
	if err == nil && p.ChainID != chainID {
		err = fault.New(fault.Config, "%s is on chain %q, but the genesis is for %q", p.name, p.ChainID, chainID)
	}
	return p, err
}

// rpcOf returns a host's RPC endpoint. A URL is used as it is, and a DNS name gets the default port.
func rpcOf(host string) chains.Endpoint {
	if isURL(host) {
		return chains.Endpoint(host)
	}
	return chains.Endpoint(fmt.Sprintf("http://%s:%d", host, RPCPort))
}

// lastVote searches a peer for the key's newest vote above the volume's signing state, and returns the vote's
// height. It returns 0 if it finds no vote, with an error if it could not search all recent heights.
func (n localNode) lastVote(ctx context.Context, client *comet.Client, p peer) (int64, error) {
	// A signer that stopped moments ago, or that halted the chain by stopping, has votes that are
	// in no canonical commit. Many public RPC nodes disable this query, and a node that executes a
	// long block does not answer it, so only a rate limit makes the search incomplete.
	pending, incomplete := client.PendingVote(ctx, p.rpc, p.Height, n.address)
	if pending > n.lastSigned {
		return pending, nil
	}
	if !errors.Is(incomplete, comet.ErrRateLimited) {
		incomplete = nil
	}
	first, last := searchRange(max(n.initialHeight, n.lastSigned+1), p.Height)
	for height := last; height >= first; height-- {
		if height < p.Earliest {
			return 0, cmp.Or(incomplete, errPruned)
		}
		commits, err := client.Commits(ctx, p.rpc, height, height)
		switch {
		case errors.Is(err, comet.ErrPruned) && height < last: // a load balancer has switched to a pruned backend
			return 0, cmp.Or(incomplete, errPruned)
		case err != nil:
			return 0, err
		case commits[0].Voted(n.address):
			return height, nil
		}
	}
	return 0, incomplete
}

// searchRange returns the heights whose commits the guard searches, on a peer whose latest block is height. The
// latest block is excluded, because its commit is not final until the next block includes it.
func searchRange(earliest, height int64) (first, last int64) {
	last = height - 1
	return max(1, earliest, last-guardCommits+1), last
}

// replacesKey reports whether the chain has replaced an old consensus key with the node's key, as in a key
// rotation. The old key's signing state then applies to the new key. A jailed validator is not in the validator
// set, so the validators of x/staking are checked too.
func (n localNode) replacesKey(ctx context.Context, old string) bool {
	client := n.client()
	peers, _ := n.queryPeers(ctx, client) // without an answer the key is refused
	for _, p := range peers {
		set, err := client.Set(ctx, p.rpc, p.Height)
		if err != nil {
			continue
		}
		_, hasNew := set.Find(n.address)
		_, hasOld := set.Find(old)
		if hasNew && !hasOld {
			return true
		}
		staked, _ := cosmos.StakedAddresses(ctx, client, p.rpc) // empty on a chain without x/staking
		return slices.Contains(staked, n.address) && !slices.Contains(staked, old)
	}
	return false
}
