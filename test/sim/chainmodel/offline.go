package chainmodel

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

var _ chain.OfflineSigner = (*Adapter)(nil)

// offlineTx is the JSON of a prepared transaction.
type offlineTx struct {
	Tx
	Memo string
}

// Sign returns the model of a signed transaction's file.
func Sign(tx chain.UnsignedTx) string {
	return `{"signed":` + tx.JSON + `,"sequence":` + tx.Sequence + `}`
}

// operatorOf returns the address of a validator's operator; empty if it is unknown.
func operatorOf(k keys.Validator) string {
	if len(k.Operator) == 0 {
		return k.OperatorAddress
	}
	return Operator(k.Operator)
}

// CheckSigned implements chain.OfflineSigner.
func (a *Adapter) CheckSigned(ctx context.Context, prepared chain.UnsignedTx, signed []byte) error {
	if string(signed) != Sign(prepared) {
		return fault.New(fault.Refused, "the signed transaction is not the prepared one")
	}
	r, err := a.queryAny(ctx, Query{Method: methodCheck, Tx: Tx{Operator: prepared.Account}})
	if err == nil && strconv.FormatInt(r.Sequence, 10) != prepared.Sequence {
		return fault.New(fault.Refused, "the transaction is stale, or was already used").WithAdvice("%s", remedy.RunOperationAgain)
	}
	return err
}

// authorize returns an error unless the operator's key or signature for a transaction is available.
func authorize(tx Tx, k keys.Validator, sequence int64, origin chain.Origin) error {
	if origin.Offline == nil {
		if len(k.Operator) == 0 {
			return fault.New(fault.Config, "%s has no operator key", tx.Operator)
		}
		return nil
	}
	text, err := json.Marshal(offlineTx{tx, origin.Memo()})
	if err != nil {
		return err
	}
	next := chain.UnsignedTx{JSON: string(text), Account: tx.Operator, AccountNumber: "1", Sequence: strconv.FormatInt(sequence, 10)}
	var earlier offlineTx
	if p := origin.Offline.Prepared; p != nil && json.Unmarshal([]byte(p.JSON), &earlier) == nil && earlier.Tx == tx && p.Sequence == next.Sequence {
		next = *p
	}
	switch signed := origin.Offline.Signed; {
	case signed == nil:
		return &chain.SignatureRequiredError{UnsignedTx: next}
	case string(signed) != Sign(next):
		return fault.New(fault.Refused, "the transaction is stale").WithAdvice("%s", remedy.RunOperationAgain)
	}
	return nil
}
