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

// optionDefaults lists every option with its default value.
var optionDefaults = map[string]string{
	// Comma-separated relay chain IDs. A stake message must list at least one ID, although validators serve no relays.
	"relayChains": "0001",
	// The validator's host:port. For the first pod, {id} is 001 and {ordinal} is 0.
	"serviceURL": "validator-{id}-pocket:42069",
	// The number of genesis validators. They have the lowest StatefulSet ordinals, and are never staked or unstaked.
	"genesisValidators": "0",
	// Whether the nodes remove an unstaked validator from the consensus set.
	"unstakedLeave": "false",
	// Whether the nodes let a validator stake again after it has unstaked.
	"restake": "false",
	// A validator counts as signing if one of this many recent blocks has its signature.
	"signatureWindow": "4",
	// How long to wait for a block before the chain counts as halted. The wait lasts at least ten block intervals.
	"haltAfter": "90s",
	// The number of blocks for which the adapter waits for a transaction.
	"txTimeoutBlocks": "20",
}

// Adapter implements chain.Adapter. It is safe for concurrent use.
type Adapter struct {
	chainID   string
	endpoints []chain.Endpoint
	http      *http.Client

	// The parsed options; see optionDefaults.
	relayChains            []string
	serviceURL             string
	genesisValidators      int
	removesUnstakedFromSet bool // the option unstakedLeave: true if unstaked validators leave the consensus set
	supportsRestake        bool // the option restake
	signatureWindow        int64
	haltAfter              time.Duration
	txTimeoutBlocks        int64
}

var _ chain.Adapter = (*Adapter)(nil)

// New returns an adapter for the network chainID (the network_id of its blocks), whose nodes serve RPC at
// endpoints. optionDefaults lists the options, which are all optional. An error is a fault.Config that lists every
// problem. New sends no request.
func New(options map[string]string, chainID string, endpoints []chain.Endpoint) (*Adapter, error) {
	parser := chain.NewOptionParser(options, optionDefaults)
	adapter := &Adapter{
		chainID:   chainID,
		endpoints: slices.Clone(endpoints),
		http: &http.Client{
			Transport:     proxy.Transport(),
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		relayChains:            strings.Split(parser.Text("relayChains"), ","),
		serviceURL:             parser.Text("serviceURL"),
		genesisValidators:      int(parser.Number("genesisValidators", 0, 1000)),
		removesUnstakedFromSet: parser.Bool("unstakedLeave"),
		supportsRestake:        parser.Bool("restake"),
		signatureWindow:        parser.Number("signatureWindow", 1, 100),
		txTimeoutBlocks:        parser.Number("txTimeoutBlocks", 2, 10000),
		haltAfter:              parser.Duration("haltAfter"),
	}
	if adapter.serviceURL == "" || strings.Contains(adapter.serviceURL, "://") {
		parser.MarkInvalid("serviceURL", "host:port, without a scheme")
	}
	if err := parser.Err(); err != nil {
		return nil, err
	}
	if chainID == "" || len(endpoints) == 0 {
		return nil, fault.New(fault.Config, "the pocket adapter requires a chain ID and an RPC endpoint")
	}
	for _, endpoint := range endpoints {
		if _, err := comet.ParseEndpoint(endpoint); err != nil {
			return nil, err
		}
	}
	return adapter, nil
}

// ChainID implements chain.Nodes.
func (a *Adapter) ChainID() string { return a.chainID }

// WaitTimings implements chain.Nodes.
func (a *Adapter) WaitTimings() (poll, haltAfter time.Duration) { return pollInterval, a.haltAfter }

// Endpoints implements chain.Adapter.
func (a *Adapter) Endpoints() []chain.Endpoint { return slices.Clone(a.endpoints) }

// Check implements chain.Adapter. It checks nothing, because no option can be compared with the chain.
func (a *Adapter) Check(context.Context, []chain.Identity) error { return nil }

// Identity implements chain.Adapter. A validator's single key serves as consensus, operator and account key.
func (a *Adapter) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	if _, err := newSigner(validatorKeys); err != nil && len(validatorKeys.Operator) > 0 {
		return chain.Identity{}, err
	}
	addr := keys.Address(validatorKeys.Consensus)
	return chain.Identity{Operator: strings.ToLower(addr), Account: strings.ToLower(addr), Address: addr, PubKey: validatorKeys.Consensus}, nil
}

// parseAmount reads an amount in uPOKT, with or without the unit.
func parseAmount(text string) (uint64, error) {
	value, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimSpace(text), "upokt"), 10, 63)
	if err != nil || value == 0 {
		return 0, fault.New(fault.Config, "stake amount %q is not a positive integer of uPOKT", text).WithAdvice("use the form 150000000001upokt")
	}
	return value, nil
}

// Power implements chain.Adapter: every validator has one vote, whatever its stake.
func (a *Adapter) Power(text string) (int64, error) {
	if _, err := parseAmount(text); err != nil {
		return 0, err
	}
	return 1, nil
}

// Node implements chain.Observer. A node reports neither its key nor its peers, so Address is empty and
// Peers is 1. A node counts as catching up until it has a block.
func (a *Adapter) Node(ctx context.Context, endpoint chain.Endpoint) (node chain.Node, err error) {
	if node.Height, err = a.queryHeight(ctx, endpoint); err != nil {
		return node, err
	}
	if err := a.call(ctx, endpoint, http.MethodGet, "/v1/version", nil, &node.Version); err != nil {
		return node, err
	}
	node.Peers = 1
	if node.Height == 0 {
		node.CatchingUp = true
		return node, nil
	}
	latest, err := a.queryBlock(ctx, endpoint, node.Height)
	if err != nil {
		return node, err
	}
	node.ChainID = latest.Header.NetworkID
	if node.ChainID != a.chainID {
		return node, chain.NewWrongChainError(endpoint, node.ChainID, a.chainID)
	}
	node.BlockTime, node.AppHash = latest.timestamp, strings.ToUpper(latest.Header.StateHash)
	return node, nil
}

// inConsensusSet reports whether a validator is in the consensus set after the block at height.
func (a *Adapter) inConsensusSet(row validatorRow, height int64) bool {
	return !a.removesUnstakedFromSet || *row.UnstakingHeight == notUnstaking || *row.UnstakingHeight > height
}

// Set implements chain.Observer. The set at a height comes from the validator table after the previous block.
func (a *Adapter) Set(ctx context.Context, endpoint chain.Endpoint, height int64) (chain.Set, error) {
	node, err := a.Node(ctx, endpoint)
	if err != nil {
		return chain.Set{}, err
	}
	if height == 0 {
		height = node.Height
	}
	if height > node.Height+1 {
		return chain.Set{}, fault.New(fault.Transient, "query %s for the set at height %d: the node is at height %d", endpoint, height, node.Height)
	}
	previousHeight := max(height-1, 1)
	rows, err := a.queryValidators(ctx, endpoint, previousHeight)
	if err != nil {
		return chain.Set{}, err
	}
	set := chain.Set{Height: height}
	for _, row := range rows {
		if a.inConsensusSet(row, previousHeight) {
			set.Members = append(set.Members, chain.SetMember{Address: row.upperAddress, PubKey: row.decodedKey, Power: 1})
		}
	}
	if len(set.Members) == 0 {
		return chain.Set{}, a.invalidResponse(endpoint, "/v1/query/validators", "no validator is in the consensus set")
	}
	return set, nil
}

// Commits implements chain.Observer. A Pocket block holds just enough signatures for a quorum, so a working validator
// is often missing from it. A validator therefore counts as having signed a block if it signed any of the last
// signatureWindow blocks.
func (a *Adapter) Commits(ctx context.Context, endpoint chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if from < 1 || to < from || to-from > 1000 {
		return nil, fmt.Errorf("query %s for commits: invalid height range %d to %d", endpoint, from, to)
	}
	node, err := a.Node(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	if to > node.Height {
		return nil, fault.New(fault.Transient, "query %s for commit %d: the node is at height %d", endpoint, to, node.Height)
	}
	firstHeight := max(1, from-a.signatureWindow+1)
	signers := make([]map[string]bool, to-firstHeight+1)
	times := make([]time.Time, len(signers))
	for h := firstHeight; h <= to; h++ {
		fetched, err := a.queryBlock(ctx, endpoint, h)
		if err != nil {
			return nil, err
		}
		signers[h-firstHeight], times[h-firstHeight] = map[string]bool{}, fetched.timestamp
		for _, s := range fetched.Header.Cert.Threshold.Signatures {
			signers[h-firstHeight][strings.ToUpper(s.Address)] = true
		}
	}
	commits := make([]chain.Commit, 0, to-from+1)
	for h := from; h <= to; h++ {
		set, err := a.Set(ctx, endpoint, h)
		if err != nil {
			return nil, err
		}
		commit := chain.Commit{Height: h, Time: times[h-firstHeight], Votes: map[string]chain.Vote{}}
		for _, m := range set.Members {
			commit.Votes[m.Address] = chain.VoteAbsent
			for blocksBack := range min(a.signatureWindow, h-firstHeight+1) {
				if signers[h-blocksBack-firstHeight][m.Address] {
					commit.Votes[m.Address] = chain.VoteForBlock
				}
			}
		}
		commits = append(commits, commit)
	}
	return commits, nil
}

// TryNodes implements chain.Nodes.
func (a *Adapter) TryNodes(ctx context.Context, query func(endpoint chain.Endpoint, node chain.Node) error) error {
	return chain.TryNodes(ctx, a, query)
}

// Record implements chain.Adapter.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (result chain.StakingRecord, err error) {
	err = a.TryNodes(ctx, func(endpoint chain.Endpoint, node chain.Node) (err error) {
		result, _, err = a.readRecord(ctx, endpoint, node, id.Address, hex.EncodeToString(id.PubKey))
		return err
	})
	return result, err
}

// readRecord reads a validator's staking record. unstakingHeight is the height at which the validator's unstaking
// ends or has ended. It is notUnstaking if the validator has not unstaked, and 0 if the validator does not exist.
func (a *Adapter) readRecord(
	ctx context.Context, endpoint chain.Endpoint, node chain.Node, address, publicKey string,
) (result chain.StakingRecord, unstakingHeight int64, err error) {
	result = chain.StakingRecord{Status: chain.Unstaked, Tokens: "0", Height: node.Height}
	row, err := a.queryValidator(ctx, endpoint, address)
	if errors.Is(err, errNoRecord) {
		return result, 0, nil
	}
	if err != nil {
		return result, 0, err
	}
	result.Address = row.upperAddress
	result.Foreign = publicKey != "" && !strings.EqualFold(row.PublicKey, publicKey)
	switch leavesAt := *row.UnstakingHeight; {
	case leavesAt == notUnstaking && *row.PausedHeight >= 0:
		result.Status = chain.Jailed // Pocket calls this paused
	case leavesAt == notUnstaking:
		result.Status = chain.Bonded
	case leavesAt > node.Height:
		result.Status = chain.Unstaking
	}
	if result.Status != chain.Unstaked {
		result.Tokens, result.Power = row.StakedAmount, 1
	}
	return result, *row.UnstakingHeight, nil
}
