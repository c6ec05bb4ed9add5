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

	"github.com/rollcall-dev/rollcall/internal/backoff"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// This file implements the double-sign guard. Before the chain binary starts, the guard asks peers whether another
// process signs with the same consensus key. It compares the key's recent votes on the chain with the volume's signing
// state (priv_validator_state.json), which records the last vote that this node has sent.

const (
	// commitsToSearch is how many of the newest commits the guard searches for a vote.
	commitsToSearch = 20
	// requestTimeout limits one RPC request to a node of the same network.
	requestTimeout = 2 * time.Second
	// retryInterval is the time between two attempts of the guard.
	retryInterval = time.Second
	// slowPeerGrace is how long a query waits for the remaining peers once a synced peer has responded.
	slowPeerGrace = 300 * time.Millisecond
	// publicSlowPeerGrace replaces slowPeerGrace for public RPC nodes.
	publicSlowPeerGrace = time.Second
)

// These errors mean that the search of a peer has found no vote by the key, but could not cover all recent blocks.
var (
	errIncompleteAnswer = errors.New("its answer is incomplete")
	errPruned           = errors.New("it has only some of the latest blocks")
)

// localNode describes the node in this pod: its consensus key, its chain, and the peers that it can query.
type localNode struct {
	// name is the pod's name, and address is the consensus address of its key.
	name, address, chainID string
	// lastSignedHeight is the height in the volume's signing state for this key; 0 if it has none.
	lastSignedHeight int64
	// wasOnRemoteSigner is true if a remote signer has used the key since this volume last did. The volume's signing
	// state then does not show the key's last vote.
	wasOnRemoteSigner bool
	// inGenesis is true for a validator of the genesis. At the chain's first start it has no peer to ask, and must
	// start anyway.
	inGenesis bool
	// peerHosts are the DNS names of the network's other nodes, or the URLs of public RPC nodes.
	peerHosts []string
	// retainedBlocks is how many of the latest blocks the network's nodes keep; 0 if they keep all.
	retainedBlocks int64
	// initialHeight is the height of the chain's first block.
	initialHeight int64
	// resyncRequest is a request to replace the node's chain data. Such a request can carry a height up to which the key must not sign,
	// which applyMinSigningHeight writes into the signing state. It is the zero value if no request applies.
	resyncRequest nodeapi.ResyncRequest
}

// peer is a node of the same chain that has reported its status.
type peer struct {
	chains.Node
	name string // safe to print
	rpc  chains.Endpoint
}

// checkDoubleSign returns nil if the node is allowed to start with the key. CometBFT saves its signing state before it sends a vote, so a
// vote above that state comes from another signer, and an ordinary restart never finds such a vote. CometBFT's
// double_sign_check_height cannot replace this check, because it searches only the node's own blocks.
//
// If no synced peer responds, the node starts anyway in two cases: its volume has signed before (all validators may be
// restarting together), or it is a validator of the genesis. Any other node retries until the timeout. If a synced peer
// responds but its answer is incomplete, every node retries.
func (n localNode) checkDoubleSign(ctx context.Context, timeout time.Duration, log *slog.Logger) error {
	client := n.rpcClient() // it caches commits, so each attempt continues the previous one
	var incompleteErr error
	deadline := time.Now().Add(timeout)
	return backoff.Retry(ctx, backoff.Within(timeout, retry.NewConstant(retryInterval)), func(ctx context.Context) error {
		err := n.searchForOtherSigner(ctx, client)
		// An incomplete answer keeps the node from starting. If it came from a public RPC node, it is remembered even if a later
		// attempt gets no answer at all, because the public node is presumably still running. If it came from one of the network's own
		// nodes, it is forgotten at the next attempt, because that node could have been stopped since.
		if errors.Is(err, errIncompleteAnswer) {
			incompleteErr = err
		} else if !n.usesPublicRPC() {
			incompleteErr = nil
		}
		switch {
		case err == nil || fault.HasCode(err, fault.Refused):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case incompleteErr != nil:
			return retry.RetryableError(n.inconclusiveSearchError(incompleteErr))
		case errors.Is(err, comet.ErrRateLimited) && time.Until(deadline) > 2*retryInterval: // there is time left, so retry below
		case n.lastSignedHeight > 0 && !n.wasOnRemoteSigner:
			log.Warn("no peer can report whether the key signs elsewhere: starting from the volume's signing state",
				"validator", n.name, "lastSigned", n.lastSignedHeight, "error", err)
			return nil
		case fault.HasCode(err, fault.Config):
			return err
		case n.inGenesis && !n.wasOnRemoteSigner:
			log.Info("no peer can report whether the key signs elsewhere: assuming that this is the network's first start",
				"validator", n.name)
			return nil
		}
		return retry.RetryableError(
			fault.New(fault.Transient, "no peer can report whether the key of %s signs elsewhere: %w", n.name, err))
	})
}

func (n localNode) inconclusiveSearchError(cause error) error {
	advice := "start or resync another validator's node"
	if n.usesPublicRPC() {
		advice = "add an RPC node without such a limit to --rpc"
	}
	return fault.New(fault.Transient, "cannot rule out that the key of %s signs elsewhere: %s",
		n.name, fault.Truncate(cause.Error(), maxCauseBytes)).
		WithAdvice("the container tries again; if this persists, %s, or, "+
			"only if no other process has the key, add --double-sign-guard=false to rollcall-node run", advice)
}

// usesPublicRPC reports whether the peers are public RPC nodes, which third parties operate.
func (n localNode) usesPublicRPC() bool { return slices.ContainsFunc(n.peerHosts, isURL) }

func isURL(host string) bool { return strings.Contains(host, "://") }

// rpcClient returns an RPC client for the peers. Public RPC nodes get the client's settings for third-party endpoints
// (see comet.WithThirdPartyNodes).
func (n localNode) rpcClient() *comet.Client {
	if !n.usesPublicRPC() {
		return comet.New(comet.WithTimeout(requestTimeout))
	}
	var endpoints []chains.Endpoint
	for _, host := range n.peerHosts {
		endpoints = append(endpoints, rpcEndpointOf(host))
	}
	return comet.New(comet.WithThirdPartyNodes(endpoints...))
}

// searchForOtherSigner returns nil if a synced peer shows that no other process uses the key. It returns a fault.Refused error if
// another process uses the key, and a different error if no peer can answer the question.
func (n localNode) searchForOtherSigner(ctx context.Context, client *comet.Client) error {
	peers, queryErr := n.queryPeers(ctx, client)
	err := n.searchPeers(ctx, client, peers)
	inconclusive := errors.Is(err, errIncompleteAnswer) || errors.Is(err, errPruned)
	if inconclusive && len(peers) < len(n.peerHosts) { // a slower peer may give a complete response
		allPeers, _ := n.queryPeersWithin(ctx, client, time.Minute) // longer than the timeout of any request
		slowerPeers := slices.DeleteFunc(allPeers, func(p peer) bool {
			return slices.ContainsFunc(peers, func(searched peer) bool { return searched.rpc == p.rpc })
		})
		slowerErr := n.searchPeers(ctx, client, slowerPeers)
		if slowerErr == nil || fault.HasCode(slowerErr, fault.Refused) {
			return slowerErr
		}
		err = errors.Join(err, slowerErr)
	}
	switch {
	case err == nil || fault.HasCode(err, fault.Refused):
		return err
	case errors.Is(err, errPruned) && !errors.Is(err, errIncompleteAnswer):
		// Pruned blocks are tolerated, because an active signer would also appear in the newest blocks.
		return nil
	}
	return errors.Join(queryErr, err)
}

// searchPeers queries the peers in order, until a synced peer gives a complete response or any peer shows a vote.
func (n localNode) searchPeers(ctx context.Context, client *comet.Client, peers []peer) (err error) {
	for _, p := range peers {
		if p.Address == n.address {
			return fault.New(fault.Refused, "refusing to start %s: consensus key %s is loaded by the node at %s", n.name, n.address, p.name).
				WithAdvice("stop one of the two nodes permanently, or give that node another key")
		}
	}
	for _, p := range peers {
		peerErr := n.searchPeer(ctx, client, p)
		if peerErr == nil || fault.HasCode(peerErr, fault.Refused) {
			return peerErr
		}
		err = errors.Join(peerErr, err)
	}
	return cmp.Or(err, errors.New("no synced node responds"))
}

// searchPeer returns nil if the peer shows that no other process uses the key.
func (n localNode) searchPeer(ctx context.Context, client *comet.Client, p peer) error {
	voteHeight, err := n.lastVoteHeight(ctx, client, p)
	switch {
	case voteHeight > n.lastSignedHeight:
		return n.signsElsewhereError(voteHeight, p)
	case p.CatchingUp:
		return fmt.Errorf("%s is still catching up, at height %d", p.name, p.Height)
	case n.wasOnRemoteSigner && (err == nil || errors.Is(err, errPruned)):
		err = cmp.Or(n.requireInValidatorSet(ctx, client, p), err)
	}
	switch {
	case err == nil || fault.HasCode(err, fault.Refused):
		return err
	case errors.Is(err, errPruned):
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return fmt.Errorf("%s responds, but %w: %s", p.name, errIncompleteAnswer, err.Error())
}

func (n localNode) signsElsewhereError(voteHeight int64, p peer) error {
	const ifHalted = "for a halted chain, see images/rollcall-node/README.md#double-sign-guard"
	if n.lastSignedHeight == 0 {
		return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
			"but this volume has never signed", n.name, n.address, voteHeight, p.Height).
			WithAdvice("if another process uses the key, stop that process; if the volume was lost, "+
				"the node starts after %d blocks without a signature from the key; %s", commitsToSearch, ifHalted)
	}
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
		"but this volume last signed at height %d", n.name, n.address, voteHeight, p.Height, n.lastSignedHeight).
		WithAdvice("another process uses the key, or this volume is an older copy; stop the other signer permanently; "+
			"this node starts after %d blocks without a signature from the key; %s", commitsToSearch, ifHalted)
}

// requireInValidatorSet returns an error if the key is not in the validator set. It applies to a key that is moved back
// from a remote signer to this node. A key outside the set cannot vote, so the absence of votes would not show that the
// remote signer has stopped.
func (n localNode) requireInValidatorSet(ctx context.Context, client *comet.Client, p peer) error {
	set, err := client.Set(ctx, p.rpc, p.Height)
	if err != nil {
		return err
	}
	if _, inSet := set.Find(n.address); inSet {
		return nil
	}
	return keyHandedOverError(n.name, n.address, n.lastSignedHeight)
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
func (n localNode) queryPeersWithin(ctx context.Context, client *comet.Client, grace time.Duration) (peers []peer, hostErrs error) {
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
	var otherChainErr error
collect:
	for range n.peerHosts {
		select {
		case <-graceExpired:
			break collect
		case a := <-answers:
			switch {
			case fault.HasCode(a.err, fault.Config):
				otherChainErr = a.err
			case a.err != nil:
				hostErrs = errors.Join(hostErrs, a.err)
			default:
				peers = append(peers, a.peer)
				if graceExpired == nil && !a.CatchingUp {
					graceExpired = time.After(grace)
				}
			}
		}
	}
	slices.SortStableFunc(peers, func(a, b peer) int { return cmp.Compare(b.Height, a.Height) })
	return peers, errors.Join(otherChainErr, hostErrs)
}

// statusOf requests one host's status. The error is a fault.Config if the host is on another chain.
func statusOf(ctx context.Context, client *comet.Client, host, chainID string) (p peer, err error) {
	p = peer{name: host, rpc: rpcEndpointOf(host)}
	if isURL(host) {
		p.name = p.rpc.String() // without the API key that the URL may have
	}
	p.Node, err = client.Status(ctx, p.rpc)
	if err == nil && p.ChainID != chainID {
		err = fault.New(fault.Config, "%s is on chain %q, but the genesis is for %q", p.name, p.ChainID, chainID)
	}
	return p, err
}

// rpcEndpointOf returns a host's RPC endpoint. A URL is used as it is, and a DNS name gets the default port.
func rpcEndpointOf(host string) chains.Endpoint {
	if isURL(host) {
		return chains.Endpoint(host)
	}
	return chains.Endpoint("http://" + hostPort(host, RPCPort))
}

// lastVoteHeight searches a peer for the key's newest vote above the volume's signing state, and returns the vote's
// height. It returns 0 if it finds no vote, with an error if it could not search all recent heights.
func (n localNode) lastVoteHeight(ctx context.Context, client *comet.Client, p peer) (int64, error) {
	// First search the votes of the current consensus round. A signer that stopped moments ago, or that halted the
	// chain by stopping, has votes that are not in any commit yet. Most errors of this query are ignored, because many
	// public RPC nodes disable it, and a node that executes a long block does not answer it. Only a rate limit makes
	// the search count as incomplete.
	pendingVoteHeight, rateLimitErr := client.PendingVoteHeight(ctx, p.rpc, p.Height, n.address)
	if pendingVoteHeight > n.lastSignedHeight {
		return pendingVoteHeight, nil
	}
	if !errors.Is(rateLimitErr, comet.ErrRateLimited) {
		rateLimitErr = nil
	}
	first, last := searchRange(max(n.initialHeight, n.lastSignedHeight+1), p.Height)
	for height := last; height >= first; height-- {
		if height < p.Earliest {
			return 0, cmp.Or(rateLimitErr, errPruned)
		}
		commits, err := client.Commits(ctx, p.rpc, height, height)
		switch {
		case errors.Is(err, comet.ErrPruned) && height < last: // a load balancer has switched to a pruned backend
			return 0, cmp.Or(rateLimitErr, errPruned)
		case err != nil:
			return 0, err
		case commits[0].Voted(n.address):
			return height, nil
		}
	}
	return 0, rateLimitErr
}

// searchRange returns the heights whose commits the guard searches, on a peer whose latest block is height. The
// latest block is excluded, because its commit is not final until the next block includes it.
func searchRange(earliest, height int64) (first, last int64) {
	last = height - 1
	return max(1, earliest, last-commitsToSearch+1), last
}

// isRotatedFrom reports whether the chain has replaced the consensus key oldAddress with this node's key, as in a key
// rotation. The old key's signing state then applies to the new key. A jailed validator is not in the validator set, so the validators
// of x/staking are checked too, which include the jailed ones.
func (n localNode) isRotatedFrom(ctx context.Context, oldAddress string) bool {
	client := n.rpcClient()
	peers, _ := n.queryPeers(ctx, client) // without an answer the key is refused
	for _, p := range peers {
		set, err := client.Set(ctx, p.rpc, p.Height)
		if err != nil {
			continue
		}
		_, hasNew := set.Find(n.address)
		_, hasOld := set.Find(oldAddress)
		if hasNew && !hasOld {
			return true
		}
		staked, _ := cosmos.StakedAddresses(ctx, client, p.rpc) // empty on a chain without x/staking
		return slices.Contains(staked, n.address) && !slices.Contains(staked, oldAddress)
	}
	return false
}
