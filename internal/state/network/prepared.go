package network

import (
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Prepared returns the last transaction that was prepared for a validator to sign offline; nil if there is
// none.
func Prepared(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.PreparedTx {
	if e := Entry(n, ordinal); e != nil {
		return e.Prepared
	}
	return nil
}

// Unsigned converts a prepared transaction for a chain adapter.
func Unsigned(p *v1alpha1.PreparedTx) chain.Unsigned {
	return chain.Unsigned{JSON: p.JSON, Account: p.Account, AccountNumber: p.AccountNumber, Sequence: p.Sequence}
}

// SenderValues are the parameters of the operation that sends a prepared transaction.
func SenderValues(p *v1alpha1.PreparedTx) operation.Values {
	if operation.Of(p.Operation).Scales() {
		return operation.Values{operation.ParamValidators: strconv.Itoa(int(p.Validators))}
	}
	return operation.Values{operation.ParamNames: strings.Join(p.Names, ",")}
}

// RefuseSubmission returns an error unless a validator has a prepared transaction that the desired
// state still needs.
func RefuseSubmission(n *v1alpha1.ValidatorNetwork, ordinal int) error {
	name, p := roster.OrderOf(n).Name(ordinal), Prepared(n, ordinal)
	if p == nil {
		return fault.New(fault.Config, "no transaction is prepared for %s", name).
			Hint("set spec.keys.offline, and run the operation; it prepares the transaction and exits with code %d", fault.SignatureRequired)
	}
	count := Target(n, Facts{})
	stale := fault.New(fault.Refused, "the %s transaction of %s is stale", p.Kind, name).
		Hint("discard the file; to prepare the transactions that the desired state needs, run: %s", remedy.Scale(count))
	if p.Kind != v1alpha1.TxStake && p.Kind != v1alpha1.TxUnstake {
		stale = stale.Hint("discard the file; if the change is still needed, run: %s", remedy.Run(p.Operation, SenderValues(p)))
	}
	switch {
	case p.Hash != "":
		return fault.New(fault.Refused, "the %s transaction of %s was already used", p.Kind, name).Because("it is in a block with hash %s", p.Hash).
			Hint("if its run did not finish, run: %s", remedy.Run(p.Operation, SenderValues(p)))
	case p.Obsolete || !fitsMembers(n, name, p.Kind):
		return stale.Because("the validator's state or the members have changed since it was prepared")
	case operation.Of(p.Operation).Scales() && count != p.Validators:
		return stale.Because("it was prepared for %d validators, but the desired count is now %d", p.Validators, count)
	}
	return nil
}

// fitsMembers reports whether a transaction agrees with status.members: only a member may stake, and only a
// non-member may unstake.
func fitsMembers(n *v1alpha1.ValidatorNetwork, name string, kind v1alpha1.TxKind) bool {
	member := slices.Contains(n.Status.Members, name)
	switch kind {
	case v1alpha1.TxStake:
		return member
	case v1alpha1.TxUnstake:
		return !member
	}
	return true
}

// expirePrepared marks a pending transaction as obsolete once the validator's observed state no longer needs
// it. An old signature then cannot be submitted if the state changes back.
func expirePrepared(n *v1alpha1.ValidatorNetwork, v census.Validator) {
	p := Prepared(n, v.Ordinal)
	if !p.Pending() {
		return
	}
	needed := map[v1alpha1.TxKind]bool{
		v1alpha1.TxStake:   !v.Staked(),
		v1alpha1.TxUnstake: v.Staked(),
		v1alpha1.TxUnjail:  v.Record.Status == chain.Jailed,
		v1alpha1.TxRotate:  v.Staked() && v.Record.Address != p.Key,
	}
	p.Obsolete = !needed[p.Kind] || !fitsMembers(n, roster.OrderOf(n).Name(v.Ordinal), p.Kind)
}
