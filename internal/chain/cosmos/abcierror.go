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

// This file classifies the errors with which a Cosmos SDK application rejects a query or a transaction, and adds
// advice for the known causes.

// The error codes of the codespace "sdk" (types/errors of the Cosmos SDK), and the codespaces, that the adapter handles.
const (
	codeUnauthorized      = 4
	codeInsufficientFunds = 5
	codeUnknownRequest    = 6
	codeInvalidPubKey     = 8
	codeOutOfGas          = 11
	codeInsufficientFee   = 13
	codeInCache           = 19
	codeMempoolFull       = 20
	codeKeyNotFound       = 22 // ErrKeyNotFound, which BaseApp returns for gRPC's NotFound
	codeInvalidHeight     = 26
	codeWrongSequence     = 32
	codeNotFound          = 38 // ErrNotFound

	codespaceSDK      = "sdk"
	codespaceStaking  = "staking"
	codespaceSlashing = "slashing"
)

// The stages at which a chain can reject a request.
const (
	StageQuery    = "query"    // an ABCI query
	StageSimulate = "simulate" // a simulation: nothing was sent
	StageCheck    = "check"    // CheckTx: the transaction did not enter the mempool
	StageBlock    = "block"    // execution in a block: only the fee was charged
)

// ABCIError is a nonzero ABCI result code for a query or a transaction. It is always wrapped in a fault.Error,
// usually with the code fault.Chain.
type ABCIError struct {
	Stage     string
	Subject   string // a query's path or a message's name
	Codespace string
	Code      uint32
	Log       string
	Hash      string // hash of the transaction, if one was signed
	Height    int64  // height of the block, for StageBlock
	GasUsed   int64
}

// Error includes the stage, the codespace, the code and the log.
func (r *ABCIError) Error() string {
	text := fmt.Sprintf("the chain refused %s at stage %s: %s code %d: %s", r.Subject, r.Stage, r.Codespace, r.Code, r.Log)
	if r.Hash != "" {
		text += " (transaction " + r.Hash
		if r.Height > 0 {
			text += fmt.Sprintf(" in block %d", r.Height)
		}
		text += ")"
	}
	return text
}

// hasSDKCode reports whether the error is from the codespace of the SDK itself, and has the given code.
func (r *ABCIError) hasSDKCode(code uint32) bool {
	return r.Codespace == codespaceSDK && r.Code == code
}

// isStatePruned reports whether the node has pruned the state at the requested height. It checks the log, because the
// error code can be the same as for an object that does not exist.
func (r *ABCIError) isStatePruned() bool {
	return r.Stage == StageQuery && strings.Contains(r.Log, "failed to load state at height")
}

// isObjectNotFound reports whether the queried object does not exist.
func (r *ABCIError) isObjectNotFound() bool {
	if r.isStatePruned() {
		return false
	}
	grpcNotFound := r.Stage == StageQuery && strings.Contains(r.Log, "code = NotFound")
	return r.hasSDKCode(codeKeyNotFound) || r.hasSDKCode(codeNotFound) || grpcNotFound
}

// isNodeUnavailable reports whether a node cannot serve a query at the moment. There are three causes: its application
// is starting, the application is one block behind the block store, or the node has pruned the requested height in the
// meantime.
func (r *ABCIError) isNodeUnavailable() bool {
	if r.Stage != StageQuery {
		return false
	}
	return r.hasSDKCode(codeInvalidHeight) ||
		r.isStatePruned() ||
		strings.Contains(r.Log, "context did not contain latest block height") ||
		strings.Contains(r.Log, "is not ready; please wait for first block")
}

// needsNextBlock reports whether a node cannot accept a transaction before its next block. There are two causes. Its
// mempool is full, or the node has just started: until its next block, the SDK then verifies signatures as it does at
// genesis, where every account number is 0.
func (r *ABCIError) needsNextBlock() bool {
	return r.hasSDKCode(codeMempoolFull) || r.hasSDKCode(codeUnauthorized) && strings.Contains(r.Log, "account number (0)")
}

func (r *ABCIError) isWrongSequence() bool { return r.hasSDKCode(codeWrongSequence) }

// stateMayHaveChanged reports whether the rejection comes from x/staking or x/slashing. The adapter checks the rules of
// those modules before it sends a transaction, so such a rejection suggests that the state has changed since.
func (r *ABCIError) stateMayHaveChanged() bool {
	return r.Codespace == codespaceStaking || r.Codespace == codespaceSlashing
}

// feeCodespaces are the codespaces of modules that refuse fees by rules of their own.
var feeCodespaces = []string{"feemarket", "dynamicfee", "txfees", "photon"}

// rejectsFee reports whether the chain refused the transaction's fee.
func (r *ABCIError) rejectsFee() bool {
	return r.hasSDKCode(codeInsufficientFee) || slices.Contains(feeCodespaces, r.Codespace)
}

// wrongPrefixPattern matches the SDK's two messages for an address with another chain's prefix.
var wrongPrefixPattern = regexp.MustCompile(
	`(?:invalid Bech32 prefix; expected |hrp does not match bech32 prefix: expected ')([a-z0-9]+)(?:, got |' got ')([a-z0-9]+)`)

// sequencePattern matches the SDK's message for a wrong sequence number.
var sequencePattern = regexp.MustCompile(`expected ([0-9]+), got ([0-9]+)`)

// expectedSequence returns the sequence number that the chain expects.
func (r *ABCIError) expectedSequence() (uint64, bool) {
	match := sequencePattern.FindStringSubmatch(r.Log)
	if match == nil {
		return 0, false
	}
	sequence, err := strconv.ParseUint(match[1], 10, 64)
	return sequence, err == nil
}

// toFault wraps the error in a fault.Error, with advice if the cause is known.
func (r *ABCIError) toFault() error {
	chainErr := fault.New(fault.Chain, "%w", r)
	if match := wrongPrefixPattern.FindStringSubmatch(r.Log); match != nil {
		return fault.New(fault.Config, "%w", r).
			WithAdvice("set the chain options bech32Prefix, validatorPrefix and consensusPrefix to match the chain: "+
				"its addresses begin with %s1, not %s1", match[1], match[2])
	}
	switch {
	case r.isNodeUnavailable(), r.needsNextBlock():
		return fault.New(fault.Transient, "%w", r)
	case r.hasSDKCode(codeInsufficientFunds):
		return chainErr.WithAdvice("send more funds to the operator account")
	case r.rejectsFee():
		return chainErr.WithAdvice("set the chain option gasPrice to at least the required price, in a denomination that the chain accepts for fees")
	case r.hasSDKCode(codeInvalidPubKey):
		return chainErr.WithAdvice("the chain does not accept this key type: set the chain option operatorKey to the other type (secp256k1 or ethsecp256k1)")
	case r.hasSDKCode(codeOutOfGas):
		return chainErr.WithAdvice("raise the chain option gasAdjustment")
	case isUnknownPath(r) && strings.HasPrefix(r.Subject, "/cosmos.staking."):
		return chainErr.WithAdvice("the chain has no x/staking module; " + stakelessAdvice)
	case r.Codespace == "" && r.Stage == StageQuery:
		return chainErr.WithAdvice(otherApplicationAdvice)
	case r.hasSDKCode(codeUnknownRequest) && r.Stage == StageQuery:
		return chainErr.WithAdvice("check that the endpoint is a node of a Cosmos SDK chain")
	}
	return chainErr
}

// isUnknownPath reports whether a chain does not implement a query, usually because it lacks the module.
func isUnknownPath(err error) bool {
	var rejection *ABCIError
	if !errors.As(err, &rejection) || rejection.Stage != StageQuery {
		return false
	}
	return rejection.hasSDKCode(codeUnknownRequest) && strings.Contains(rejection.Log, "unknown query path")
}

func isNotFound(err error) bool {
	var rejection *ABCIError
	return errors.As(err, &rejection) && rejection.isObjectNotFound()
}
