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

const (
	// guardCommits is how many of the newest commits are searched.
	guardCommits = 20
	askTimeout   = 2 * time.Second
	askEvery     = time.Second
	// straggle is how long other peers may take once a synced peer has answered.
	straggle = 300 * time.Millisecond
	// publicStraggle is straggle for nodes that others operate.
	publicStraggle = time.Second
)

// Why a search has found no vote without proving that there is none.
var (
	errPartial = errors.New("its answer is incomplete")
	errPruned  = errors.New("it has only some of the latest blocks")
)

// subject is a node that is about to start with a private consensus key.
type subject struct {
	name, address, chainID string
	// lastSigned is the height in the volume's signing state for this key; 0 if it has none.
	lastSigned int64
	// returning is true when the key was last used by a remote signer, not by this volume.
	returning bool
	// inGenesis: the first nodes of a network find nobody to ask, and must start.
	inGenesis bool
	// hosts are peers' names, or whole URLs of nodes that others run.
	hosts []string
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

// check returns nil if the key may be used. CometBFT saves its signing state before it sends a
// vote, so a vote above that state comes from another signer, and an ordinary restart never finds
// one. CometBFT's double_sign_check_height cannot do this: it searches only the node's own blocks.
//
// A volume that has signed starts if no synced peer responds, because all validators may restart
// together. Any other volume waits for a peer. No volume starts on a synced peer's partial answer.
func (s subject) check(ctx context.Context, wait time.Duration, log *slog.Logger) error {
	client := s.client() // it caches commits, so each attempt continues the previous one
	var partial error
	deadline := time.Now().Add(wait)
	return retry.Do(ctx, retry.WithMaxDuration(wait, retry.NewConstant(askEvery)), func(ctx context.Context) error {
		err := s.search(ctx, client)
		// A provider that fails after a partial answer still exists. A sibling may have been stopped.
		if errors.Is(err, errPartial) {
			partial = err
		} else if !s.public() {
			partial = nil
		}
		switch {
		case err == nil || fault.Is(err, fault.Refused):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case partial != nil:
			return retry.RetryableError(s.unverified(partial))
		case errors.Is(err, comet.ErrRateLimited) && time.Until(deadline) > 2*askEvery:
		case s.lastSigned > 0 && !s.returning:
			log.Warn("no peer can report whether the key signs elsewhere: starting from the volume's signing state", "validator", s.name, "lastSigned", s.lastSigned, "error", err)
			return nil
		case fault.Is(err, fault.Config):
			return err
		case s.inGenesis && !s.returning:
			log.Info("no peer can report whether the key signs elsewhere: assuming that this is the network's first start", "validator", s.name)
			return nil
		}
		return retry.RetryableError(fault.New(fault.Transient, "no peer can report whether the key of %s signs elsewhere: %w", s.name, err))
	})
}

func (s subject) unverified(cause error) error {
	another := "start or resync another validator's node"
	if s.public() {
		another = "add an RPC node without such a limit to --rpc"
	}
	return fault.New(fault.Transient, "cannot rule out that the key of %s signs elsewhere: %s", s.name, fault.Clip(cause.Error(), maxCause)).
		Hint("the container tries again; if this persists, %s, or, only if no other process has the key, add --double-sign-guard=false to rollcall-node run", another)
}

// public reports whether the hosts are nodes that others operate.
func (s subject) public() bool { return slices.ContainsFunc(s.hosts, isURL) }

func isURL(host string) bool { return strings.Contains(host, "://") }

// client returns a client that treats public nodes as the steps treat witnesses.
func (s subject) client() *comet.Client {
	if !s.public() {
		return comet.New(comet.WithTimeout(askTimeout))
	}
	var endpoints []chains.Endpoint
	for _, host := range s.hosts {
		endpoints = append(endpoints, rpcOf(host))
	}
	return comet.New(comet.Witnesses(endpoints...))
}

// search returns nil if a synced peer shows that no other process uses the key, a Refused error
// if one does, and another error if no peer can answer.
func (s subject) search(ctx context.Context, client *comet.Client) error {
	peers, failed := s.survey(ctx, client)
	err := s.searchAmong(ctx, client, peers)
	if (errors.Is(err, errPartial) || errors.Is(err, errPruned)) && len(peers) < len(s.hosts) {
		all, _ := s.surveyWithin(ctx, client, time.Minute) // longer than any request
		slower := slices.DeleteFunc(all, func(p peer) bool {
			return slices.ContainsFunc(peers, func(asked peer) bool { return asked.rpc == p.rpc })
		})
		again := s.searchAmong(ctx, client, slower)
		if again == nil || fault.Is(again, fault.Refused) {
			return again
		}
		err = errors.Join(err, again)
	}
	switch {
	case err == nil || fault.Is(err, fault.Refused):
		return err
	case errors.Is(err, errPruned) && !errors.Is(err, errPartial):
		return nil // an active signer shows in the newest blocks, and no peer may ever have older ones
	}
	return errors.Join(failed, err)
}

// searchAmong asks peers in turn until a synced peer has answered completely, or any has a vote.
func (s subject) searchAmong(ctx context.Context, client *comet.Client, peers []peer) (err error) {
	for _, p := range peers {
		if p.Address == s.address {
			return fault.New(fault.Refused, "refusing to start %s: consensus key %s is loaded by the node at %s", s.name, s.address, p.name).
				Hint("stop one of the two nodes permanently, or give that node another key")
		}
	}
	for _, p := range peers {
		failed := s.ask(ctx, client, p)
		if failed == nil || fault.Is(failed, fault.Refused) {
			return failed
		}
		err = errors.Join(failed, err)
	}
	return cmp.Or(err, errors.New("no synced node responds"))
}

// ask returns nil if one peer shows that no other process uses the key.
func (s subject) ask(ctx context.Context, client *comet.Client, p peer) error {
	voted, err := s.lastVote(ctx, client, p)
	switch {
	case voted > s.lastSigned:
		return s.signsElsewhere(voted, p)
	case p.CatchingUp:
		return fmt.Errorf("%s is still catching up, at height %d", p.name, p.Height)
	case s.returning && (err == nil || errors.Is(err, errPruned)):
		err = cmp.Or(s.requireMember(ctx, client, p), err)
	}
	switch {
	case err == nil || fault.Is(err, fault.Refused):
		return err
	case errors.Is(err, errPruned):
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return fmt.Errorf("%s responds, but %w: %s", p.name, errPartial, err.Error())
}

func (s subject) signsElsewhere(voted int64, p peer) error {
	const ifHalted = "for a halted chain, see images/rollcall-node/README.md#double-sign-guard"
	if s.lastSigned == 0 {
		return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
			"but this volume has never signed", s.name, s.address, voted, p.Height).
			Hint("if another process uses the key, stop that process; if the volume was lost, "+
				"the node starts after %d blocks without a signature from the key; %s", guardCommits, ifHalted)
	}
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
		"but this volume last signed at height %d", s.name, s.address, voted, p.Height, s.lastSigned).
		Hint("another process uses the key, or this volume is an older copy; stop the other signer permanently; "+
			"this node starts after %d blocks without a signature from the key; %s", guardCommits, ifHalted)
}

// requireMember refuses a returning key that is outside the validator set: it cannot vote, so
// the absence of its votes does not show that its other signer has stopped.
func (s subject) requireMember(ctx context.Context, client *comet.Client, p peer) error {
	set, err := client.Set(ctx, p.rpc, p.Height)
	if err != nil {
		return err
	}
	if _, member := set.Find(s.address); member {
		return nil
	}
	return handedOver(s.name, s.address, s.lastSigned)
}

// survey asks all hosts for their status at once, and returns the peers of this chain, the most
// advanced first. The error describes the other hosts.
func (s subject) survey(ctx context.Context, client *comet.Client) ([]peer, error) {
	if s.public() {
		return s.surveyWithin(ctx, client, publicStraggle)
	}
	return s.surveyWithin(ctx, client, straggle)
}

// surveyWithin is survey with a limit for the other hosts once a synced peer has answered.
func (s subject) surveyWithin(ctx context.Context, client *comet.Client, limit time.Duration) (peers []peer, failed error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		peer
		err error
	}
	answers := make(chan answer, len(s.hosts))
	for _, host := range s.hosts {
		go func() {
			p, err := statusOf(ctx, client, host, s.chainID)
			answers <- answer{p, err}
		}()
	}
	var enough <-chan time.Time
	var otherChain error
collect:
	for range s.hosts {
		select {
		case <-enough:
			break collect
		case a := <-answers:
			switch {
			case fault.Is(a.err, fault.Config):
				otherChain = a.err
			case a.err != nil:
				failed = errors.Join(failed, a.err)
			default:
				peers = append(peers, a.peer)
				if enough == nil && !a.CatchingUp {
					enough = time.After(limit)
				}
			}
		}
	}
	slices.SortStableFunc(peers, func(a, b peer) int { return cmp.Compare(b.Height, a.Height) })
	return peers, errors.Join(otherChain, failed)
}

// statusOf asks one host. The error is a fault.Config if the host is on another chain.
func statusOf(ctx context.Context, client *comet.Client, host, chainID string) (p peer, err error) {
	p = peer{name: host, rpc: rpcOf(host)}
	if isURL(host) {
		p.name = p.rpc.String() // without the API key that the URL may have
	}
	if p.Node, err = client.Status(ctx, p.rpc); err == nil && p.ChainID != chainID {
		err = fault.New(fault.Config, "%s is on chain %q, but the genesis is for %q", p.name, p.ChainID, chainID)
	}
	return p, err
}

// rpcOf is where a host's node answers: a peer's at the usual port, another's by its URL.
func rpcOf(host string) chains.Endpoint {
	if isURL(host) {
		return chains.Endpoint(host)
	}
	return chains.Endpoint(fmt.Sprintf("http://%s:%d", host, RPCPort))
}

// lastVote returns the height of the key's newest vote above the volume's signing state that the
// peer knows. Otherwise it returns 0, with an error if the peer has not shown every such height.
func (s subject) lastVote(ctx context.Context, client *comet.Client, p peer) (int64, error) {
	// A signer that stopped moments ago, or that halted the chain by stopping, has votes that are
	// in no canonical commit. Many public RPC nodes disable this query, and a node that executes a
	// long block does not answer it, so only a rate limit counts as a gap.
	pending, gap := client.PendingVote(ctx, p.rpc, p.Height, s.address)
	if pending > s.lastSigned {
		return pending, nil
	}
	if !errors.Is(gap, comet.ErrRateLimited) {
		gap = nil
	}
	first, last := searched(max(s.initialHeight, s.lastSigned+1), p.Height)
	for height := last; height >= first; height-- {
		if height < p.Earliest {
			return 0, cmp.Or(gap, errPruned)
		}
		commits, err := client.Commits(ctx, p.rpc, height, height)
		switch {
		case errors.Is(err, comet.ErrPruned) && height < last: // another backend of a load balancer
			return 0, cmp.Or(gap, errPruned)
		case err != nil:
			return 0, err
		case commits[0].Voted(s.address):
			return height, nil
		}
	}
	return 0, gap
}

// searched are the heights whose commits are, on a node with these blocks. The commit of the
// latest block isn't final before the next one has it.
func searched(earliest, height int64) (first, last int64) {
	last = height - 1
	return max(1, earliest, last-guardCommits+1), last
}

// replaces reports whether the chain has replaced an old key with the node's key, as it does in a
// rotation. The old key's signing state then applies to the new key. A jailed validator is in no
// validator set, so the stake records count too.
func (s subject) replaces(ctx context.Context, old string) bool {
	client := s.client()
	peers, _ := s.survey(ctx, client) // without an answer the key is refused
	for _, p := range peers {
		set, err := client.Set(ctx, p.rpc, p.Height)
		if err != nil {
			continue
		}
		_, now := set.Find(s.address)
		_, still := set.Find(old)
		if now && !still {
			return true
		}
		staked, _ := cosmos.StakedAddresses(ctx, client, p.rpc) // a chain without x/staking has only its set
		return slices.Contains(staked, s.address) && !slices.Contains(staked, old)
	}
	return false
}
