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

// The names of the options, with the defaults.
var defaults = map[string]string{
	"relayChains":       "0001",                        // comma separated; validators don't use them, but a stake names some
	"serviceURL":        "validator-{id}-pocket:42069", // host:port of the validator; {id} is 001 for ordinal 0, {ordinal} 0
	"genesisValidators": "0",                           // ordinals below are never staked or unstaked
	"unstakedLeave":     "false",                       // whether nodes stop counting who has unstaked
	"restake":           "false",                       // whether nodes take a stake of who has unstaked
	"signatureWindow":   "4",                           // blocks of which one must hold a validator's signature
	"haltAfter":         "90s",                         // without a block for this long, or ten block times, a wait ends
	"txTimeoutBlocks":   "20",                          // for how many blocks a transaction is looked for
}

// Adapter implements chain.Adapter. It may be used by several goroutines.
type Adapter struct {
	chainID    string
	endpoints  []chain.Endpoint
	http       *http.Client
	chains     []string
	serviceURL string
	genesis    int
	leave      bool
	restake    bool
	window     int64
	still      time.Duration
	blocks     int64
}

var _ chain.Adapter = (*Adapter)(nil)

// New makes an adapter for the network chainID (network_id of its blocks), whose
// nodes' RPC is at endpoints. The options, all of which may be left out, are
// relayChains, serviceURL, genesisValidators, unstakedLeave, restake,
// signatureWindow, haltAfter and txTimeoutBlocks. An error is a fault.Config with
// every problem. Nothing is asked of the nodes.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint) (*Adapter, error) {
	o := chain.ReadOptions(options, defaults)
	a := &Adapter{
		chainID: chainID, endpoints: slices.Clone(endpoints),
		http:   &http.Client{Transport: proxy.Transport(), CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		chains: strings.Split(o.Text("relayChains"), ","), serviceURL: o.Text("serviceURL"),
		genesis: int(o.Number("genesisValidators", 0, 1000)), leave: o.Bool("unstakedLeave"), restake: o.Bool("restake"),
		window: o.Number("signatureWindow", 1, 100), blocks: o.Number("txTimeoutBlocks", 2, 10000), still: o.Duration("haltAfter"),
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
func (a *Adapter) WaitTimings() (poll, haltAfter time.Duration) { return pollEvery, a.still }

// Endpoints implements chain.Adapter.
func (a *Adapter) Endpoints() []chain.Endpoint { return slices.Clone(a.endpoints) }

// Check implements chain.Adapter: no option repeats what the chain knows.
func (a *Adapter) Check(context.Context, []chain.Identity) error { return nil }

// Identity implements chain.Adapter: one key is all that a validator has.
func (a *Adapter) Identity(k keys.Validator) (chain.Identity, error) {
	if _, err := newSigner(k); err != nil && len(k.Operator) > 0 {
		return chain.Identity{}, err
	}
	at := keys.Address(k.Consensus)
	return chain.Identity{Operator: strings.ToLower(at), Account: strings.ToLower(at), Address: at, PubKey: k.Consensus}, nil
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

// Node implements chain.Observer. A node tells neither its key nor its peers, so
// Address is empty and Peers is 1; it counts as catching up until it has a block.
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
	if n.ChainID = b.Header.NetworkID; n.ChainID != a.chainID {
		return n, chain.OtherID(e, n.ChainID, a.chainID)
	}
	n.BlockTime, n.AppHash = b.at, strings.ToUpper(b.Header.StateHash)
	return n, nil
}

// counts reports whether a row counts for consensus after the block of height.
func (a *Adapter) counts(r record, height int64) bool {
	return !a.leave || *r.UnstakingAt == -1 || *r.UnstakingAt > height
}

// Set implements chain.Observer: the rows after the block before.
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
		if a.counts(r, before) {
			set.Members = append(set.Members, chain.Member{Address: r.upperAddress, PubKey: r.decodedKey, Power: 1})
		}
	}
	if len(set.Members) == 0 {
		return chain.Set{}, a.nonsense(e, "/v1/query/validators", "no validator is in the consensus set")
	}
	return set, nil
}

// Commits implements chain.Observer; see signatureWindow.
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
	first := max(1, from-a.window+1)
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
			for back := range min(a.window, h-first+1) {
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
		r, _, err = a.look(ctx, e, n, id.Address, hex.EncodeToString(id.PubKey))
		return err
	})
	return r, err
}

// look reads a validator's record. unstaking is the height at which it leaves, or
// left; -1 when it doesn't, 0 without a row.
func (a *Adapter) look(ctx context.Context, e chain.Endpoint, n chain.Node, address, key string) (r chain.Record, unstaking int64, err error) {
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
	case at == -1 && *row.PausedAt >= 0:
		r.Status = chain.Jailed // Pocket says paused
	case at == -1:
		r.Status = chain.Bonded
	case at > n.Height:
		r.Status = chain.Unstaking
	}
	if r.Status != chain.Unstaked {
		r.Tokens, r.Power = row.Staked, 1
	}
	return r, *row.UnstakingAt, nil
}
