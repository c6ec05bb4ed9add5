package cosmos

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Codes of the codespaces "sdk", "staking" and "slashing" (types/errors of the
// Cosmos SDK) that decide something here.
const (
	codeUnauthorized    = 4
	codeInsufficient    = 5
	codeUnknownRequest  = 6
	codeInvalidPubKey   = 8
	codeOutOfGas        = 11
	codeInsufficientFee = 13
	codeInCache         = 19
	codeMempoolFull     = 20
	codeNotFound        = 22
	codeInvalidHeight   = 26
	codeSequence        = 32
	codeNotFoundLater   = 38

	spaceSDK      = "sdk"
	spaceStaking  = "staking"
	spaceSlashing = "slashing"
)

// Stages at which a chain refuses.
const (
	StageQuery    = "query"    // a question
	StageSimulate = "simulate" // a rehearsal: nothing was sent
	StageCheck    = "check"    // on the way into the mempool: nothing will be in a block
	StageBlock    = "block"    // in a block: only the fee was taken
)

// Refusal is a chain's "no". It is always wrapped in a fault.Error with the code
// fault.Chain.
type Refusal struct {
	Stage     string
	What      string // what was asked, e.g. a query's path or a message's name
	Codespace string
	Code      uint32
	Log       string
	Hash      string // of the transaction, if one was signed
	Height    int64  // of the block, for StageBlock
	GasUsed   int64
}

// Error tells stage, codespace, code and log.
func (r *Refusal) Error() string {
	text := fmt.Sprintf("the chain refused %s at stage %s: %s code %d: %s", r.What, r.Stage, r.Codespace, r.Code, r.Log)
	if r.Hash != "" {
		text += " (transaction " + r.Hash
		if r.Height > 0 {
			text += fmt.Sprintf(" in block %d", r.Height)
		}
		text += ")"
	}
	return text
}

// isSDK reports whether the SDK itself refused, with that code.
func (r *Refusal) isSDK(code uint32) bool {
	return r.Codespace == spaceSDK && r.Code == code
}

// stateGone is a node that has pruned the state of the height it was asked about.
// It has the code of what doesn't exist.
func (r *Refusal) stateGone() bool {
	return r.Stage == StageQuery && strings.Contains(r.Log, "failed to load state at height")
}

// notFound is how an SDK application says that there is no such thing.
func (r *Refusal) notFound() bool {
	return !r.stateGone() && (r.isSDK(codeNotFound) || r.isSDK(codeNotFoundLater) ||
		r.Stage == StageQuery && strings.Contains(r.Log, "code = NotFound"))
}

// unavailable is a node that can't answer at the moment: its application is
// starting, or a block behind its block store, or has gone on since it was asked
// for the height.
func (r *Refusal) unavailable() bool {
	return r.Stage == StageQuery && (r.isSDK(codeInvalidHeight) || r.stateGone() ||
		strings.Contains(r.Log, "context did not contain latest block height") ||
		strings.Contains(r.Log, "is not ready; please wait for first block"))
}

// notYet is a node that can't take a transaction before its next block: its
// mempool is full, or it has just started and checks signatures as if this were
// the genesis, where every account has the number 0.
func (r *Refusal) notYet() bool {
	return r.isSDK(codeMempoolFull) || r.isSDK(codeUnauthorized) && strings.Contains(r.Log, "account number (0)")
}

func (r *Refusal) wrongSequence() bool { return r.isSDK(codeSequence) }

// aboutState says that the refusal may come from a change of the state between
// reading and sending.
func (r *Refusal) aboutState() bool {
	return r.Codespace == spaceStaking || r.Codespace == spaceSlashing
}

// feeSpaces are the codespaces of modules that refuse fees by rules of their own.
var feeSpaces = []string{"feemarket", "dynamicfee", "txfees", "photon"}

// aboutFee reports whether the fee is what the chain doesn't like.
func (r *Refusal) aboutFee() bool {
	return r.isSDK(codeInsufficientFee) || slices.Contains(feeSpaces, r.Codespace)
}

// What the SDK says of an address with another chain's prefix, in its two forms.
var prefixes = regexp.MustCompile(`(?:invalid Bech32 prefix; expected |hrp does not match bech32 prefix: expected ')([a-z0-9]+)(?:, got |' got ')([a-z0-9]+)`)

var sequenceForm = regexp.MustCompile(`expected ([0-9]+), got ([0-9]+)`)

// expected returns the sequence number that the chain wants.
func (r *Refusal) expected() (uint64, bool) {
	m := sequenceForm.FindStringSubmatch(r.Log)
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseUint(m[1], 10, 64)
	return n, err == nil
}

// fault gives the refusal its code, and advice where there is some.
func (r *Refusal) fault() error {
	e := fault.New(fault.Chain, "%w", r)
	if m := prefixes.FindStringSubmatch(r.Log); m != nil {
		return fault.New(fault.Config, "%w", r).
			Hint("set the chain options bech32Prefix, validatorPrefix and consensusPrefix to match the chain: "+
				"its addresses begin with %s1, not %s1", m[1], m[2])
	}
	switch {
	case r.unavailable(), r.notYet():
		return fault.New(fault.Transient, "%w", r)
	case r.isSDK(codeInsufficient):
		return e.Hint("send more funds to the operator account")
	case r.aboutFee():
		return e.Hint("set the chain option gasPrice to at least the required price, in a denomination that the chain accepts for fees")
	case r.isSDK(codeInvalidPubKey):
		return e.Hint("the chain does not accept this key type: set the chain option operatorKey to the other type (secp256k1 or ethsecp256k1)")
	case r.isSDK(codeOutOfGas):
		return e.Hint("raise the chain option gasAdjustment")
	case isUnknownPath(r) && strings.HasPrefix(r.What, "/cosmos.staking."):
		return e.Hint("the chain has no x/staking module; " + stakelessHint)
	case r.Codespace == "" && r.Stage == StageQuery:
		return e.Hint(otherApplicationHint)
	case r.isSDK(codeUnknownRequest) && r.Stage == StageQuery:
		return e.Hint("check that the endpoint is a node of a Cosmos SDK chain")
	}
	return e
}

// isUnknownPath reports whether a chain doesn't know a question.
func isUnknownPath(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Stage == StageQuery && r.isSDK(codeUnknownRequest) && strings.Contains(r.Log, "unknown query path")
}

func isNotFound(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.notFound()
}
