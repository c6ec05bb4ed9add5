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

// This file supports offline signing. If the operator key is not in the cluster, a run prepares an unsigned
// transaction, and stores it in the validator's entry of status.roster. A user signs it and submits it in a later run.

// PreparedTxOf returns the last transaction that was prepared for a validator to sign offline; nil if there is
// none.
func PreparedTxOf(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.PreparedTx {
	if e := RosterEntryOf(n, ordinal); e != nil {
		return e.Prepared
	}
	return nil
}

// ToUnsignedTx converts a prepared transaction from its form in the status to the form that a chain adapter takes.
func ToUnsignedTx(prepared *v1alpha1.PreparedTx) chain.UnsignedTx {
	return chain.UnsignedTx{JSON: prepared.JSON, Account: prepared.Account, AccountNumber: prepared.AccountNumber, Sequence: prepared.Sequence}
}

// SubmitParameters returns the parameters of the operation that sends a prepared transaction.
func SubmitParameters(prepared *v1alpha1.PreparedTx) operation.Values {
	if operation.Get(prepared.Operation).HasCountAsGoal() {
		return operation.Values{operation.ParamValidators: strconv.Itoa(int(prepared.Validators))}
	}
	return operation.Values{operation.ParamNames: strings.Join(prepared.Names, ",")}
}

// CheckTxSubmittable returns an error unless a validator has a prepared transaction that the desired
// state still needs.
func CheckTxSubmittable(n *v1alpha1.ValidatorNetwork, ordinal int) error {
	name, prepared := roster.LayoutOf(n).Name(ordinal), PreparedTxOf(n, ordinal)
	if prepared == nil {
		return fault.New(fault.Config, "no transaction is prepared for %s", name).
			WithAdvice("set spec.keys.offline, and run the operation; it prepares the transaction and exits with code %d", fault.SignatureRequired)
	}
	count := TargetCount(n, CountInputs{})
	staleErr := fault.New(fault.Refused, "the %s transaction of %s is stale", prepared.Kind, name).
		WithAdvice("discard the file; to prepare the transactions that the desired state needs, run: %s", remedy.Scale(count))
	if prepared.Kind != v1alpha1.TxStake && prepared.Kind != v1alpha1.TxUnstake {
		staleErr = staleErr.WithAdvice("discard the file; if the change is still needed, run: %s",
			remedy.Run(prepared.Operation, SubmitParameters(prepared)))
	}
	switch {
	case prepared.Hash != "":
		return fault.New(fault.Refused, "the %s transaction of %s was already used", prepared.Kind, name).
			Because("it is in a block with hash %s", prepared.Hash).
			WithAdvice("if its run did not finish, run: %s", remedy.Run(prepared.Operation, SubmitParameters(prepared)))
	case prepared.Obsolete || !agreesWithMembers(n, name, prepared.Kind):
		return staleErr.Because("the validator's state or the members have changed since it was prepared")
	case operation.Get(prepared.Operation).HasCountAsGoal() && count != prepared.Validators:
		return staleErr.Because("it was prepared for %d validators, but the desired count is now %d", prepared.Validators, count)
	}
	return nil
}

// agreesWithMembers reports whether a transaction agrees with status.members, the validators that should be staked. Only a
// listed validator may stake, and only an unlisted validator may unstake.
func agreesWithMembers(n *v1alpha1.ValidatorNetwork, name string, kind v1alpha1.TxKind) bool {
	isMember := slices.Contains(n.Status.Members, name)
	switch kind {
	case v1alpha1.TxStake:
		return isMember
	case v1alpha1.TxUnstake:
		return !isMember
	}
	return true
}

// expirePrepared marks a prepared, unsent transaction as obsolete once the validator no longer needs it, such as an
// unjail transaction for a validator that is no longer jailed. The mark is permanent, so the old signed transaction
// cannot be submitted if the validator is jailed again.
func expirePrepared(n *v1alpha1.ValidatorNetwork, validator census.Validator) {
	prepared := PreparedTxOf(n, validator.Ordinal)
	if !prepared.Pending() {
		return
	}
	needed := map[v1alpha1.TxKind]bool{
		v1alpha1.TxStake:   !validator.IsStaked(),
		v1alpha1.TxUnstake: validator.IsStaked(),
		v1alpha1.TxUnjail:  validator.StakingRecord.Status == chain.Jailed,
		v1alpha1.TxRotate:  validator.IsStaked() && validator.StakingRecord.Address != prepared.Key,
	}
	prepared.Obsolete = !needed[prepared.Kind] || !agreesWithMembers(n, roster.LayoutOf(n).Name(validator.Ordinal), prepared.Kind)
}
