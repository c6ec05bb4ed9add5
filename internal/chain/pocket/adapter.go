package pocket

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/proxy"
)

// defaults lists every option with its default value.
var defaults = map[string]string{
	// Comma-separated relay chain IDs. A stake message must list some, although validators do not use them.
	"relayChains": "0001",
	// The validator's host:port. For the first pod, {id} is 001 and {ordinal} is 0.
	"serviceURL": "validator-{id}-pocket:42069",
	// Validators with a lower StatefulSet ordinal are never staked or unstaked.
	"genesisValidators": "0",
	// Whether the nodes remove an unstaked validator from the consensus set.
	"unstakedLeave": "false",
	// Whether the nodes apply a stake of a validator that has unstaked.
	"restake": "false",
	// A validator counts as signing if one of this many recent blocks has its signature.
	"signatureWindow": "4",
	// A wait fails after this long without a block, but after at least ten block times.
	"haltAfter": "90s",
	// The number of blocks for which the adapter waits for a transaction.
	"txTimeoutBlocks": "20",
}

// Adapter implements chain.Adapter. It is safe for concurrent use.
type Adapter struct {
	chainID   string
	endpoints []chain.Endpoint
	http      *http.Client

	// The parsed options; see defaults.
	relayChains       []string
	serviceURL        string
	genesisValidators int
	unstakedLeave     bool
	restake           bool
	signatureWindow   int64
	haltAfter         time.Duration
	txTimeoutBlocks   int64
}

var _ chain.Adapter = (*Adapter)(nil)

// New returns an adapter for the network chainID (the network_id of its blocks), whose nodes serve RPC at
// endpoints. defaults lists the options, which are all optional. An error is a fault.Config that lists every
// problem. New sends no request.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint) (*Adapter, error) {
	o := chain.ReadOptions(options, defaults)
	a := &Adapter{
		chainID:   chainID,
		endpoints: slices.Clone(endpoints),
		http: &http.Client{
			Transport:     proxy.Transport(),
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		relayChains:       strings.Split(o.Text("relayChains"), ","),
		serviceURL:        o.Text("serviceURL"),
		genesisValidators: int(o.Number("genesisValidators", 0, 1000)),
		unstakedLeave:     o.Bool("unstakedLeave"),
		restake:           o.Bool("restake"),
		signatureWindow:   o.Number("signatureWindow", 1, 100),
		txTimeoutBlocks:   o.Number("txTimeoutBlocks", 2, 10000),
		haltAfter:         o.Duration("haltAfter"),
	}
	if a.serviceURL == "" || strings.Contains(a.serviceURL, "://") {
		o.Bad("serviceURL", "host:port, without a scheme")
	}
	if err := o.Err(); err != nil {
		return nil, err
	}
	if chainID == "" || len(endpoints) == 0 {
		return nil, fault.New(fault.Config, "the pocket adapter requires a chain ID and an RPC endpoint")
	}
	for _, e := range endpoints {
		if _, err := comet.URL(e); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// ChainID implements chain.Nodes.
func (a *Adapter) ChainID() string { return a.chainID }

// WaitTimings implements chain.Nodes.
func (a *Adapter) WaitTimings() (poll, haltAfter time.Duration) { return pollEvery, a.haltAfter }

// Endpoints implements chain.Adapter.
func (a *Adapter) Endpoints() []chain.Endpoint { return slices.Clone(a.endpoints) }

// Check implements chain.Adapter. It checks nothing, because no option can be compared with the chain.
func (a *Adapter) Check(context.Context, []chain.Identity) error { return nil }

// Identity implements chain.Adapter. A validator's single key serves as consensus, operator and account key.
func (a *Adapter) Identity(k keys.Validator) (chain.Identity, error) {
	if _, err := newSigner(k); err != nil && len(k.Operator) > 0 {
		return chain.Identity{}, err
	}
	addr := keys.Address(k.Consensus)
	return chain.Identity{Operator: strings.ToLower(addr), Account: strings.ToLower(addr), Address: addr, PubKey: k.Consensus}, nil
}

// amount reads an amount in uPOKT, with or without the unit.
func amount(text string) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimSpace(text), "upokt"), 10, 63)
	if err != nil || n == 0 {
		return 0, fault.New(fault.Config, "stake amount %q is not a positive integer of uPOKT", text).Hint("use the form 150000000001upokt")
	}
	return n, nil
}

// Power implements chain.Adapter: every validator has one vote, whatever its stake.
func (a *Adapter) Power(text string) (int64, error) {
	if _, err := amount(text); err != nil {
		return 0, err
	}
	return 1, nil
}

// Node implements chain.Observer. A node reports neither its key nor its peers, so Address is empty and
// Peers is 1. A node counts as catching up until it has a block.
func (a *Adapter) Node(ctx context.Context, e chain.Endpoint) (n chain.Node, err error) {
	if n.Height, err = a.height(ctx, e); err != nil {
		return n, err
	}
	if err := a.call(ctx, e, http.MethodGet, "/v1/version", nil, &n.Version); err != nil {
		return n, err
	}
	n.Peers = 1
	if n.Height == 0 {
		n.CatchingUp = true
		return n, nil
	}
	b, err := a.block(ctx, e, n.Height)
	if err != nil {
		return n, err
	}
	n.ChainID = b.Header.NetworkID
	if n.ChainID != a.chainID {
		return n, chain.OtherID(e, n.ChainID, a.chainID)
	}
	n.BlockTime, n.AppHash = b.at, strings.ToUpper(b.Header.StateHash)
	return n, nil
}

// inConsensusSet reports whether a validator is in the consensus set after the block at height.
func (a *Adapter) inConsensusSet(r record, height int64) bool {
	return !a.unstakedLeave || *r.UnstakingAt == notUnstaking || *r.UnstakingAt > height
}

// Set implements chain.Observer. The set at a height comes from the validator table after the previous block.
func (a *Adapter) Set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	n, err := a.Node(ctx, e)
	if err != nil {
		return chain.Set{}, err
	}
	if height == 0 {
		height = n.Height
	}
	if height > n.Height+1 {
		return chain.Set{}, fault.New(fault.Transient, "query %s for the set at height %d: the node is at height %d", e, height, n.Height)
	}
	before := max(height-1, 1)
	rows, err := a.validators(ctx, e, before)
	if err != nil {
		return chain.Set{}, err
	}
	set := chain.Set{Height: height}
	for _, r := range rows {
		if a.inConsensusSet(r, before) {
			set.Members = append(set.Members, chain.Member{Address: r.upperAddress, PubKey: r.decodedKey, Power: 1})
		}
	}
	if len(set.Members) == 0 {
		return chain.Set{}, a.invalidResponse(e, "/v1/query/validators", "no validator is in the consensus set")
	}
	return set, nil
}

// Commits implements chain.Observer. A block holds just enough signatures for a quorum, so a validator
// counts as having signed a block if it signed any of the last signatureWindow blocks.
func (a *Adapter) Commits(ctx context.Context, e chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if from < 1 || to < from || to-from > 1000 {
		return nil, fmt.Errorf("query %s for commits: invalid height range %d to %d", e, from, to)
	}
	n, err := a.Node(ctx, e)
	if err != nil {
		return nil, err
	}
	if to > n.Height {
		return nil, fault.New(fault.Transient, "query %s for commit %d: the node is at height %d", e, to, n.Height)
	}
	first := max(1, from-a.signatureWindow+1)
	signers := make([]map[string]bool, to-first+1)
	times := make([]time.Time, len(signers))
	for h := first; h <= to; h++ {
		b, err := a.block(ctx, e, h)
		if err != nil {
			return nil, err
		}
		signers[h-first], times[h-first] = map[string]bool{}, b.at
		for _, s := range b.Header.Cert.Threshold.Signatures {
			signers[h-first][strings.ToUpper(s.Address)] = true
		}
	}
	out := make([]chain.Commit, 0, to-from+1)
	for h := from; h <= to; h++ {
		set, err := a.Set(ctx, e, h)
		if err != nil {
			return nil, err
		}
		c := chain.Commit{Height: h, Time: times[h-first], Votes: map[string]chain.Vote{}}
		for _, m := range set.Members {
			c.Votes[m.Address] = chain.Absent
			for back := range min(a.signatureWindow, h-first+1) {
				if signers[h-back-first][m.Address] {
					c.Votes[m.Address] = chain.ForBlock
				}
			}
		}
		out = append(out, c)
	}
	return out, nil
}

// Ask implements chain.Nodes.
func (a *Adapter) Ask(ctx context.Context, f func(e chain.Endpoint, n chain.Node) error) error {
	return chain.Ask(ctx, a, f)
}

// Record implements chain.Adapter.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (r chain.Record, err error) {
	err = a.Ask(ctx, func(e chain.Endpoint, n chain.Node) (err error) {
		r, _, err = a.readRecord(ctx, e, n, id.Address, hex.EncodeToString(id.PubKey))
		return err
	})
	return r, err
}

// readRecord reads a validator's record. unstaking is the height at which the validator leaves or has left.
// It is notUnstaking if the validator has not unstaked, and 0 if the validator does not exist.
func (a *Adapter) readRecord(
	ctx context.Context, e chain.Endpoint, n chain.Node, address, key string,
) (r chain.Record, unstaking int64, err error) {
	r = chain.Record{Status: chain.Unstaked, Tokens: "0", Height: n.Height}
	row, err := a.validator(ctx, e, address)
	if errors.Is(err, errNoRecord) {
		return r, 0, nil
	}
	if err != nil {
		return r, 0, err
	}
	r.Address = row.upperAddress
	r.Foreign = key != "" && !strings.EqualFold(row.PublicKey, key)
	switch at := *row.UnstakingAt; {
	case at == notUnstaking && *row.PausedAt >= 0:
		r.Status = chain.Jailed // Pocket calls this paused
	case at == notUnstaking:
		r.Status = chain.Bonded
	case at > n.Height:
		r.Status = chain.Unstaking
	}
	if r.Status != chain.Unstaked {
		r.Tokens, r.Power = row.Staked, 1
	}
	return r, *row.UnstakingAt, nil
}
