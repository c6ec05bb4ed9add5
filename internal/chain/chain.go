// Package chain defines the interface between Rollcall and a proof-of-stake chain: queries (the
// validator set at a height, the signers of a commit, a validator's staking state) and three transactions (stake,
// unstake, unjail).
//
// Every Adapter must guarantee:
//   - Queries use an explicit height wherever the chain allows it.
//   - A method that sends a transaction is idempotent. It reads the state first, and returns a Receipt with
//     Sent == false, not an error, if the change is already applied.
//   - Such a method returns only after the transaction is found in a block with result code 0; an
//     accepted broadcast proves nothing. After a timeout, the adapter searches for the transaction
//     before it signs a new transaction.
//   - Errors carry a fault code: fault.Chain if the chain rejected the request, fault.Refused if
//     sending would endanger the network, fault.Transient if no node responded, and fault.Config if
//     the response is from another chain.
//   - Errors and logs contain no key material.
//
// A stake transaction in a block does not prove that the validator has joined the consensus set. On CometBFT a change
// takes effect two blocks later; callers verify it with Observer.Set and Observer.Commits.
package chain

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Endpoint is the base URL of one node's RPC, for example
// "http://validator-0.validator:26657".
type Endpoint string

// Node is the status that a chain node reports.
type Node struct {
	ChainID     string
	Version     string
	NodeID      string
	Height      int64     // height of the node's latest block
	Earliest    int64     // height of the node's earliest block; 0 if not reported
	BlockTime   time.Time // header time of the latest block
	AppHash     string    // uppercase hex, of the latest block's header
	CatchingUp  bool      // false does not prove that the node has caught up: compare Height
	Peers       int       // number of connected peers
	Address     string    // consensus address of the node's own key, uppercase hex; empty if not reported
	VotingPower int64
	Links       *PeerConnections `json:"-"` // the node's peers; nil unless the node has reported the ID of each one
}

// MightUseKey reports whether the node signs with the key of a consensus address, or might do so. A node that does not
// report its address might use any key, so the result is then true.
func (n Node) MightUseKey(address string) bool { return n.Address == "" || n.Address == address }

// SetMember is one validator of a consensus set.
type SetMember struct {
	Address string // consensus address, uppercase hex
	PubKey  []byte
	Power   int64
}

// Set is the consensus set that decides the block at Height.
type Set struct {
	Height  int64
	Members []SetMember
}

// TotalPower returns the total voting power of the set.
func (s Set) TotalPower() (total int64) {
	for _, m := range s.Members {
		total += m.Power
	}
	return total
}

// Find returns the member with the consensus address.
func (s Set) Find(address string) (SetMember, bool) {
	for _, m := range s.Members {
		if m.Address == address {
			return m, true
		}
	}
	return SetMember{}, false
}

// Vote is a validator's precommit in a commit.
type Vote int

// The three kinds of votes (CometBFT block_id_flag 1, 2, 3).
const (
	VoteAbsent   Vote = 1
	VoteForBlock Vote = 2
	VoteForNil   Vote = 3
)

// Commit is the canonical commit of one height.
type Commit struct {
	Height int64
	Time   time.Time       // header time of the block
	Votes  map[string]Vote // by consensus address; only members of the set at Height. Read only: it may be shared
}

// Signed reports whether the address voted for the block. Only such votes count toward the quorum.
func (c Commit) Signed(address string) bool { return c.Votes[address] == VoteForBlock }

// Voted reports whether the address voted at all, for the block or for nil. Any vote shows that the key
// is in use, so check Voted, not Signed, before a second process gets the key.
func (c Commit) Voted(address string) bool {
	v := c.Votes[address]
	return v == VoteForBlock || v == VoteForNil
}

// Status is a validator's staking status.
type Status string

// The statuses. They come from the staking record; only a Set shows whether a validator is in consensus.
const (
	Unstaked   Status = "Unstaked"   // no record, or a record without stake
	Waiting    Status = "Waiting"    // staked, but outside the active set (max_validators)
	Bonded     Status = "Bonded"     // bonded in the record; it may not be in the consensus set yet
	Unstaking  Status = "Unstaking"  // left voluntarily; funds are still locked
	Jailed     Status = "Jailed"     // removed for misbehavior or downtime; it can be unjailed
	Tombstoned Status = "Tombstoned" // removed permanently; the key must never be used again
	// Moved is never reported by a chain. It means that the validator's key was moved to another ValidatorNetwork
	// (Rollcall's custom resource for a group of validators), which now manages its stake.
	Moved Status = "Elsewhere"
)

// IsStaked reports whether a validator has a stake that it has not begun to withdraw.
func (s Status) IsStaked() bool { return s.IsEligible() || s == Tombstoned }

// IsEligible reports whether a validator is in the consensus set, or can return to it with its stake and its key.
func (s Status) IsEligible() bool { return s == Bonded || s == Waiting || s == Jailed }

// StakingRecord is a validator's staking state on the chain.
type StakingRecord struct {
	Status      Status
	Tokens      string // amount staked, in the smallest unit, decimal digits
	Power       int64  // voting power of the tokens
	JailedUntil time.Time
	Height      int64 // height the record was read at
	// Address is the consensus address in the record, uppercase hex. It is empty without a record, and if
	// the chain does not report it. After a key rotation it is the new key's address, which enters the
	// set two blocks later.
	Address string
	// Operator is the record's operator address; empty without a record, and where a chain does not
	// report it.
	Operator string
	// Foreign is true if the operator's validator on the chain has a different consensus key than the caller expected:
	// Address differs from the Address of the Identity that was passed to Adapter.Record.
	Foreign bool
	// Stakeless is true on a chain whose consensus set does not depend on stake, such as a proof-of-authority chain.
	// Status is then Bonded for a validator in the set and Unstaked for any other key, and no transaction of Rollcall
	// changes it.
	Stakeless bool
}

// Identity is a validator's public identity on the chain. Adapter.Record needs only Operator and
// Address, so it works without the validator's keys.
type Identity struct {
	// Operator is the operator address in the chain's format. An operator owns at most one validator, so
	// two identities with the same Operator cannot both be staked. It is empty if neither the operator key
	// nor the operator address is known; Adapter.Record then finds the validator by Address.
	Operator string
	Account  string // account that pays and owns the stake
	Address  string // consensus address, uppercase hex
	PubKey   []byte // consensus public key
}

// Receipt is the result of Stake, Unstake or another method that sends a transaction.
type Receipt struct {
	Sent   bool   // false if the change was already applied, so no transaction was sent
	Hash   string // uppercase hex
	Height int64  // block that holds the transaction
	// Effective is the first height at which the change should be in the consensus set, according to
	// the chain's rules. Callers must read the set to confirm it.
	Effective int64
	Detail    string // one line for logs and events
}

// ErrPruned means that a node doesn't have a height. The node may have pruned the height, or may have been
// state-synced to a later height, or the chain may have begun later. Another node may have the height.
var ErrPruned = errors.New("the height is pruned or otherwise unavailable on the node")

// PrunedError is an ErrPruned that includes the node's lowest available height.
type PrunedError struct{ Lowest int64 }

func (PrunedError) Error() string { return ErrPruned.Error() }

// Is makes errors.Is match ErrPruned.
func (PrunedError) Is(target error) bool { return target == ErrPruned }

// Origin identifies the run that sends a transaction, and holds that run's callbacks. Token and Run become public in
// the transaction's memo.
type Origin struct {
	Token int64  // fencing token of the lock, which distinguishes the lock's successive holders
	Run   string // run UID
	// CheckLock verifies that the run still holds the lock. It is called right before each broadcast, and an error
	// prevents the broadcast.
	CheckLock func(context.Context) error
	// RecheckSafety, if set, repeats the checks that allowed the transaction. It is called before a rebroadcast at a
	// later height, and before a delayed first broadcast. An error postpones the broadcast by a block.
	RecheckSafety func(context.Context) error
	// RecordTx, if set, stores a transaction before its first broadcast. An error prevents the broadcast.
	RecordTx func(context.Context, InFlightTx) error
	// OnSettled, if set, is called when the transaction that RecordTx has stored is no longer pending, so the caller
	// can forget it. final is true if a block includes the transaction, or if the account has used its sequence number.
	// final is false if no node has the transaction, or if the transaction has expired.
	OnSettled func(final bool)
	// OnSending, if set, receives a transaction's hash before its first broadcast.
	OnSending func(hash string)
	// Offline, if set, makes the adapter use a signature from outside the cluster, instead of signing with the operator
	// key.
	Offline *OfflineSigning
}

// Memo returns the transaction memo that identifies the run; empty if there is no run.
func (o Origin) Memo() string {
	if o.Run == "" {
		return ""
	}
	return fmt.Sprintf("rollcall token=%d run=%s", o.Token, o.Run)
}

// StakeRequest asks that a validator be staked with Amount.
type StakeRequest struct {
	Keys     keys.Validator
	Moniker  string
	Profile  ValidatorProfile
	Amount   string // in the chain's own notation, with or without the denomination
	Origin   Origin
	Displace DisplacementCheck // decides whether the validator is allowed to push others out of a full active set
}

// OperatorRequest is the request for a transaction that needs only a validator's keys: Unstake, which withdraws the
// whole self-delegation, Unjail, or Rotate.
type OperatorRequest struct {
	Keys     keys.Validator
	Origin   Origin
	Displace DisplacementCheck // as in StakeRequest; only Unjail uses it
}

// Observer reads consensus facts from one node.
type Observer interface {
	Node(ctx context.Context, endpoint Endpoint) (Node, error)
	// Set returns the consensus set at height; 0 means the node's latest height.
	Set(ctx context.Context, endpoint Endpoint, height int64) (Set, error)
	// Commits returns the canonical commits of the heights [from, to]. to must be below the node's
	// latest height, whose commit is not canonical yet. If the node lacks a height, the error is
	// ErrPruned, or a PrunedError with the node's lowest height. Request fewer heights then, or use another node.
	Commits(ctx context.Context, endpoint Endpoint, from, to int64) ([]Commit, error)
}

// Adapter implements the queries and transactions of one kind of chain. Methods that take no endpoint try the
// configured ones in order until one answers.
type Adapter interface {
	Observer
	Endpoints() []Endpoint
	// Check compares the adapter's options with the chain, before anything is changed.
	// validators are all of the network's validators, staked or not. A fault.Config error names
	// the wrong value and, if the chain reports it, the right one. A fault.Refused error explains
	// why this chain's validators cannot be managed at all. If no node responds, the error is a
	// fault.Transient. Call Identity for each validator first: Check then knows the keys, and can name the option that
	// would derive the right address from them.
	Check(ctx context.Context, validators []Identity) error
	// Identity derives a validator's addresses from its keys, without a query. It uses the operator key if
	// validatorKeys has one, and otherwise validatorKeys.OperatorAddress.
	Identity(validatorKeys keys.Validator) (Identity, error)
	// Power converts a stake amount to voting power, without a query.
	Power(amount string) (int64, error)
	// Record returns a validator's staking state.
	Record(ctx context.Context, id Identity) (StakingRecord, error)
	// Preflight finds everything that would make a stake fail, without sending:
	// funds, denomination, minimum, a used or tombstoned key, a full set.
	Preflight(ctx context.Context, request StakeRequest) error
	Stake(ctx context.Context, request StakeRequest) (Receipt, error)
	Unstake(ctx context.Context, request OperatorRequest) (Receipt, error)
	Unjail(ctx context.Context, request OperatorRequest) (Receipt, error)
	// Outcome reports whether a transaction that was passed to Origin.RecordTx can still
	// be included. It does not wait, and needs no key.
	Outcome(ctx context.Context, tx InFlightTx) (TxOutcome, error)
}

// KeyRotator is an Adapter of a chain on which a validator can rotate its consensus key.
type KeyRotator interface {
	// PreflightRotate finds everything that would make Rotate fail, without sending.
	PreflightRotate(ctx context.Context, request OperatorRequest) error
	// Rotate changes the consensus key of the operator's validator to the request's key. The old key
	// still signs the block that follows the transaction's block.
	Rotate(ctx context.Context, request OperatorRequest) (Receipt, error)
}

// DowntimeLimiter is an Adapter of a chain that jails validators for downtime.
type DowntimeLimiter interface {
	// MissableBlocks returns how many more blocks in a row a validator can miss without being jailed. The result is
	// negative if the chain reports that it does not count missed blocks.
	MissableBlocks(ctx context.Context, id Identity) (blocks int64, err error)
}
