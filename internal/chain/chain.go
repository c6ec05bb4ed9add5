// Package chain defines the interface between Rollcall and a proof-of-stake chain: queries (the
// validator set at a height, the signers of a commit, a validator's staking state) and three
// effects (stake, unstake, unjail).
//
// Every Adapter must guarantee:
//   - Queries use an explicit height wherever the chain allows it.
//   - An effect is idempotent. It reads the state first, and returns a Receipt with Sent == false,
//     not an error, if the change is already applied.
//   - An effect returns only after the transaction is found in a block with result code 0; an
//     accepted broadcast proves nothing. After a timeout, the adapter searches for the transaction
//     before it signs a new transaction.
//   - Errors carry a fault code: fault.Chain if the chain rejected the request, fault.Refused if
//     sending would endanger the network, fault.Transient if no node responded, and fault.Config if
//     the response is from another chain.
//   - Errors and logs contain no key material.
//
// An included stake is not guaranteed to have joined consensus. On CometBFT a change takes effect
// two blocks later; callers verify it with Set and Commits.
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

// Node is what a node says of itself.
type Node struct {
	ChainID     string
	Version     string
	NodeID      string
	Height      int64     // latest block the node has
	Earliest    int64     // earliest one that it has; 0 where a node doesn't tell
	BlockTime   time.Time // header time of that block
	AppHash     string    // uppercase hex, of the latest block's header
	CatchingUp  bool      // false is no proof of being caught up: compare Height
	Peers       int
	Address     string // consensus address of the node's own key, uppercase hex; "" where a node doesn't tell
	VotingPower int64
	Links       *Links `json:"-"` // nil unless the response also identified every peer
}

// Runs reports whether the node runs with the key of a consensus address, as far
// as it tells.
func (n Node) Runs(address string) bool { return n.Address == "" || n.Address == address }

// Member is one validator of a consensus set.
type Member struct {
	Address string // consensus address, uppercase hex
	PubKey  []byte
	Power   int64
}

// Set is the consensus set that decides the block at Height.
type Set struct {
	Height  int64
	Members []Member
}

// Power returns the total voting power T of the set.
func (s Set) Power() (t int64) {
	for _, m := range s.Members {
		t += m.Power
	}
	return t
}

// Find returns the member with the consensus address.
func (s Set) Find(address string) (Member, bool) {
	for _, m := range s.Members {
		if m.Address == address {
			return m, true
		}
	}
	return Member{}, false
}

// Vote is what a member did in a commit.
type Vote int

// The three kinds of votes (CometBFT block_id_flag 1, 2, 3).
const (
	Absent   Vote = 1
	ForBlock Vote = 2
	ForNil   Vote = 3
)

// Commit is the canonical commit of one height.
type Commit struct {
	Height int64
	Time   time.Time       // header time of the block
	Votes  map[string]Vote // by consensus address; only members of the set at Height. Read only: it may be shared
}

// Signed reports whether the address signed for the block: such votes carry the chain.
func (c Commit) Signed(address string) bool { return c.Votes[address] == ForBlock }

// Voted reports whether the address gave any vote, for the block or for nil. A key that
// votes is in use somewhere: ask this, not Signed, before a second process may get it.
func (c Commit) Voted(address string) bool {
	v := c.Votes[address]
	return v == ForBlock || v == ForNil
}

// Status is where a validator stands in its life on the chain.
type Status string

// Statuses: Active needs the consensus set, the others come from the stake record.
const (
	Unstaked   Status = "Unstaked"   // no record, or a record without stake
	Waiting    Status = "Waiting"    // staked, but outside the active set (max_validators)
	Bonded     Status = "Bonded"     // the record says bonded; the set at a height decides whether it joined
	Unstaking  Status = "Unstaking"  // left voluntarily; funds are still locked
	Jailed     Status = "Jailed"     // put out for misbehaviour or downtime, can come back
	Tombstoned Status = "Tombstoned" // put out for ever; the key must never be used again
	// Moved is no answer of a chain: another network has the validator's key, by a handover,
	// and its stake is that one's business.
	Moved Status = "Elsewhere"
)

// Staked reports whether a validator has a stake that it has not begun to withdraw.
func (s Status) Staked() bool { return s.Eligible() || s == Tombstoned }

// Eligible reports whether a validator is in the consensus set, or can return to it with its stake and its key.
func (s Status) Eligible() bool { return s == Bonded || s == Waiting || s == Jailed }

// Record is a validator's stake record.
type Record struct {
	Status      Status
	Tokens      string // amount staked, in the smallest unit, decimal digits
	Power       int64  // voting power the tokens stand for
	JailedUntil time.Time
	Height      int64 // height the record was read at
	// Address is the consensus address of the key that the record names, uppercase hex;
	// "" without a record, and where a chain doesn't tell. On chains that let an operator
	// rotate its key it is the newest one, which is in the set from two blocks later on.
	Address string
	// Operator is the record's operator address; empty without a record, and where a chain does not
	// report it.
	Operator string
	// Foreign is true when Address is another one than that of the Identity asked for.
	Foreign bool
	// Stakeless is true on a chain whose consensus set no stake decides. Status is then Bonded for a
	// member of the set and Unstaked for any other key, and no transaction of Rollcall changes it.
	Stakeless bool
}

// Identity is a validator's public identity on the chain. Operator and Address
// identify it; Record needs no more, so that it works without the keys.
type Identity struct {
	// Operator address in the chain's own form. A chain has one validator for each:
	// two identities with the same one can't both be staked. It is empty if neither the key nor the
	// address is known; Record then finds the validator by Address.
	Operator string
	Account  string // account that pays and owns the stake
	Address  string // consensus address, uppercase hex
	PubKey   []byte // consensus public key
}

// Receipt tells what an effect did.
type Receipt struct {
	Sent   bool   // false: the chain was already there, no transaction was sent
	Hash   string // uppercase hex
	Height int64  // block that holds the transaction
	// Effective is the first height whose consensus set is changed, by the chain's
	// own rule; whether it really is must be read from the set.
	Effective int64
	Detail    string // one line for logs and events
}

// ErrPruned means that a node doesn't have a height: it prunes, was state-synced above
// it, or the chain began later. Another node may have it.
var ErrPruned = errors.New("the height is pruned or otherwise unavailable on the node")

// Pruned is ErrPruned from a node that tells where its history begins.
type Pruned struct{ Lowest int64 }

func (Pruned) Error() string { return ErrPruned.Error() }

// Is makes it an ErrPruned.
func (Pruned) Is(target error) bool { return target == ErrPruned }

// Origin marks a transaction with the run that sent it. It is public on chain.
type Origin struct {
	Token int64  // fencing token
	Run   string // run UID
	// Check is asked right before a broadcast; an error stops the transaction.
	// It proves that the lock is still ours.
	Check func(context.Context) error
	// Recheck, if set, is asked before a broadcast is repeated at a later height. An error postpones it by a block.
	Recheck func(context.Context) error
	// Record, if set, stores a transaction before its first broadcast; an error stops it.
	Record func(context.Context, InFlight) error
	// Settled, if set, is called when the recorded transaction needs no further watching. final is
	// true if a block holds it or its sequence is used, and false if no node has it or it has expired.
	Settled func(final bool)
	// Sending, if set, receives a transaction's hash before its first broadcast.
	Sending func(hash string)
	// Offline, if set, replaces the operator key.
	Offline *Offline
}

// Memo is what a transaction says of its run; empty without one.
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
	Profile  Profile
	Amount   string // with or without the denomination, as the adapter's chain writes it
	Origin   Origin
	Displace Displace
}

// UnstakeRequest asks that a validator's whole own stake be withdrawn.
type UnstakeRequest struct {
	Keys     keys.Validator
	Origin   Origin
	Displace Displace // for Unjail
}

// Observer reads consensus facts from one node.
type Observer interface {
	Node(ctx context.Context, e Endpoint) (Node, error)
	// Set returns the consensus set at height; 0 means the node's latest height.
	Set(ctx context.Context, e Endpoint, height int64) (Set, error)
	// Commits returns the canonical commits of heights from to to, both included.
	// to must be below the node's latest height: the commit of the latest block
	// is still that node's own view. Of heights that the node doesn't have the error is
	// ErrPruned, a Pruned if it tells what it has: ask for less, or another node.
	Commits(ctx context.Context, e Endpoint, from, to int64) ([]Commit, error)
}

// Adapter speaks to one kind of chain. Methods that take no endpoint try the
// configured ones in order until one answers.
type Adapter interface {
	Observer
	Endpoints() []Endpoint
	// Check compares the adapter's options with the chain, before anything is changed.
	// validators are all of this deployment's, staked or not. A fault.Config error names
	// the wrong value and, if the chain tells it, the right one; a fault.Refused error
	// says why this chain's validators can't be managed at all. Nodes that don't answer
	// are a fault.Transient. Ask it where Identity has just been called with the keys: it
	// can tell more then.
	Check(ctx context.Context, validators []Identity) error
	// Identity asks no node. It uses the operator key if k has one, and else k.OperatorAddress.
	Identity(k keys.Validator) (Identity, error)
	// Power returns the voting power that a stake of amount stands for, without
	// asking the chain.
	Power(amount string) (int64, error)
	Record(ctx context.Context, id Identity) (Record, error)
	// Preflight finds everything that would make a stake fail, without sending:
	// funds, denomination, minimum, a used or tombstoned key, a full set.
	Preflight(ctx context.Context, r StakeRequest) error
	Stake(ctx context.Context, r StakeRequest) (Receipt, error)
	Unstake(ctx context.Context, r UnstakeRequest) (Receipt, error)
	Unjail(ctx context.Context, r UnstakeRequest) (Receipt, error)
	// Outcome reports whether a transaction that an effect has passed to Origin.Record can still
	// be included. It does not wait, and needs no key.
	Outcome(ctx context.Context, tx InFlight) (Outcome, error)
}

// Rotator is an Adapter of a chain on which a validator may get another consensus key.
type Rotator interface {
	// PreflightRotate finds everything that would make Rotate fail, without sending.
	PreflightRotate(ctx context.Context, r UnstakeRequest) error
	// Rotate has the chain take the request's consensus key for the operator's validator. The
	// old one still signs the block after the transaction's.
	Rotate(ctx context.Context, r UnstakeRequest) (Receipt, error)
}

// Jailer is an Adapter of a chain that jails whoever misses too many blocks.
type Jailer interface {
	// MayMiss returns how many more blocks in a row a validator may miss; negative if the chain has
	// answered that it does not count missed blocks.
	MayMiss(ctx context.Context, id Identity) (blocks int64, err error)
}
