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

	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// guardCommits is how many of the newest commits are searched.
	guardCommits = 20
	askTimeout   = 2 * time.Second
	askEvery     = time.Second
	// straggle is how long other peers may take once a synced peer has answered.
	straggle = 300 * time.Millisecond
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
// A volume that has signed asks once and starts without an answer, because all validators may
// restart together. Any other volume waits for a peer.
func (s subject) check(ctx context.Context, wait time.Duration, log *slog.Logger) error {
	client := comet.New(comet.WithTimeout(askTimeout))
	return retry.Do(ctx, retry.WithMaxDuration(wait, retry.NewConstant(askEvery)), func(ctx context.Context) error {
		err := s.search(ctx, client)
		switch {
		case err == nil || fault.Is(err, fault.Refused):
			return err
		case s.lastSigned > 0 && !s.returning:
			log.Warn("no peer can report whether the key signs elsewhere: starting from the volume's signing state", "validator", s.name, "lastSigned", s.lastSigned)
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

// search returns nil if a synced peer shows that no other process uses the key, a Refused error
// if one does, and another error if no peer can answer.
func (s subject) search(ctx context.Context, client *comet.Client) error {
	peers, err := s.survey(ctx, client)
	for _, p := range peers {
		if p.Address == s.address {
			return fault.New(fault.Refused, "refusing to start %s: consensus key %s is loaded by the node at %s", s.name, s.address, p.name).
				Hint("stop one of the two nodes permanently, or give that node another key")
		}
	}
	for _, p := range peers {
		voted, failed := s.lastVote(ctx, client, p)
		switch {
		case voted > s.lastSigned:
			return s.signsElsewhere(voted, p)
		case failed == nil && p.CatchingUp:
			failed = fmt.Errorf("%s is still catching up, at height %d", p.name, p.Height)
		case failed == nil && s.returning:
			failed = s.requireMember(ctx, client, p)
		}
		if failed == nil || fault.Is(failed, fault.Refused) {
			return failed
		}
		err = errors.Join(failed, err)
	}
	return cmp.Or(err, errors.New("the node has no peers"))
}

func (s subject) signsElsewhere(voted int64, p peer) error {
	if s.lastSigned == 0 {
		return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
			"but this volume has never signed", s.name, s.address, voted, p.Height).
			Hint("if another process uses the key, stop that process; if the volume was lost, "+
				"the node starts after %d blocks without a signature from the key", guardCommits)
	}
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s signed block %d (current height %d), "+
		"but this volume last signed at height %d", s.name, s.address, voted, p.Height, s.lastSigned).
		Hint("another process uses the key, or this volume is an older copy; stop the other signer permanently; "+
			"this node starts after %d blocks without a signature from the key", guardCommits)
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
func (s subject) survey(ctx context.Context, client *comet.Client) (peers []peer, failed error) {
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
					enough = time.After(straggle)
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
	if strings.Contains(host, "://") {
		p.name = p.rpc.String() // without the API key that the URL may have
	}
	if p.Node, err = client.Status(ctx, p.rpc); err == nil && p.ChainID != chainID {
		err = fault.New(fault.Config, "%s is on chain %q, but the genesis is for %q", p.name, p.ChainID, chainID)
	}
	return p, err
}

// rpcOf is where a host's node answers: a peer's at the usual port, another's by its URL.
func rpcOf(host string) chains.Endpoint {
	if strings.Contains(host, "://") {
		return chains.Endpoint(host)
	}
	return chains.Endpoint(fmt.Sprintf("http://%s:%d", host, RPCPort))
}

// lastVote returns the height of the key's newest vote above the volume's signing state that the
// peer knows; a lower number if it knows none.
func (s subject) lastVote(ctx context.Context, client *comet.Client, p peer) (int64, error) {
	// A signer that stopped moments ago, or that halted the chain by stopping, has votes that are
	// in no canonical commit. Many public RPC nodes disable this query, so its failure is ignored.
	if pending, _ := client.PendingVote(ctx, p.rpc, p.Height, s.address); pending > s.lastSigned {
		return pending, nil
	}
	first, last := searched(max(p.Earliest, s.lastSigned+1), p.Height)
	if last < first {
		return 0, nil
	}
	commits, err := client.Commits(ctx, p.rpc, first, last)
	for _, c := range slices.Backward(commits) {
		if c.Voted(s.address) {
			return c.Height, nil
		}
	}
	return 0, err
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
	client := comet.New(comet.WithTimeout(askTimeout))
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
