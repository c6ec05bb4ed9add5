package sim

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file models an operator who signs offline, unjails validators, and has delegators.

// operator is the state of that operator.
type operator struct {
	signed *signedFile
	// confirmed is true once a command had --abandon-delegations.
	confirmed bool
}

// signedFile is a prepared transaction that the operator has signed.
type signedFile struct {
	v1alpha1.PreparedTx
	validator *validator
}

// addOperatorSpec adds offline signing and the protection of delegations to a ValidatorNetwork's
// spec. Only validators that the chain does not know get an operator address.
func (w *world) addOperatorSpec(spec map[string]any) {
	set := func(section, field string, value any) {
		fields, ok := spec[section].(map[string]any)
		if !ok {
			fields = map[string]any{}
		}
		fields[field], spec[section] = value, fields
	}
	if w.Protected {
		set("safety", "protectDelegations", true)
	}
	if w.Offline {
		var profiles []any
		for _, v := range w.validators[w.genesis():] {
			profiles = append(profiles, map[string]any{"name": v.name, "operator": v.operator})
		}
		set("keys", "offline", true)
		set("stake", "validators", profiles)
	}
}

// sign signs the first transaction that tx show would print. It reports whether there is one.
func (w *world) sign() bool {
	n := w.network()
	for _, e := range n.Status.Roster {
		if network.CheckTxSubmittable(n, int(e.Ordinal)) == nil {
			w.signed = &signedFile{*e.Prepared, w.named(roster.LayoutOf(n).Name(int(e.Ordinal)))}
			w.tracef("the user signs %s for %s", w.signed.Kind, w.signed.validator.name)
			return true
		}
	}
	return false
}

func (w *world) named(name string) *validator {
	return w.validators[slices.IndexFunc(w.validators, func(v *validator) bool { return v.name == name })]
}

// prepareSubmission signs if the action does, and puts the new key of a rotation into the Secret.
// It reports false for a submission that has no file.
func (w *world) prepareSubmission(kind history.Kind) bool {
	switch kind {
	case history.Sign:
		w.sign()
		return true
	case history.SubmitSigned:
		if !w.sign() {
			return false
		}
	case history.Restore:
		return w.backups.written
	case history.SubmitAgain:
		if w.signed == nil {
			return false
		}
	default:
		return true
	}
	if f := w.signed; f.Kind == v1alpha1.TxRotate && w.isPending(f) {
		w.putKey(f.validator, f.Key)
	}
	return true
}

func (w *world) isPending(f *signedFile) bool {
	n := w.network()
	ordinal, _ := roster.LayoutOf(n).Ordinal(f.validator.name)
	return network.CheckTxSubmittable(n, ordinal) == nil && network.PreparedTxOf(n, ordinal).JSON == f.JSON
}

// putKey replaces a private consensus key in a validator's Secret.
func (w *world) putKey(v *validator, address string) {
	if current, private := keyIn(v.cluster.Secret(secretName(v.index))); private && current.address != address {
		w.putPrivateKey(v, address)
	}
}

func (w *world) putPrivateKey(v *validator, address string) {
	w.replaceSecret(v, privateEntry, consensusKeyOf(address).private)
}

func consensusKeyOf(address string) consensusKey {
	return consensusKeys()[slices.IndexFunc(consensusKeys(), func(k consensusKey) bool { return k.address == address })]
}

// submit makes a job the run of tx submit. The plugin's own checks are left out, because the run
// must repeat them.
func (w *world) submit(j *job) {
	f, c := w.signed, &j.common
	c.Operation, c.Names, j.file = step.Operation(f.Operation), f.Names, f
	if operation.Get(f.Operation).HasCountAsGoal() {
		c.Wanted = step.ValidatorCount(f.Validators)
	}
	c.SignedTx = step.SignedTx{Validator: f.validator.name, JSON: chainmodel.Sign(network.ToUnsignedTx(&f.PreparedTx))}
	_, j.variables["AbandonDelegations"] = operation.Get(f.Operation).Parameter(operation.ParamAbandonDelegations)
}

// followHint restores the old consensus key after a run has prepared a rotation, as its hint asks.
func (w *world) followHint(j *job) {
	if j.common.Operation == operation.Rotate && fault.HasCode(j.err, fault.SignatureRequired) {
		v := w.named(j.common.Names[0])
		w.putKey(v, w.chain.Validator(v.operator).Key)
	}
}

// checkOperatorTransaction checks a transaction against the operator's guards. up reports whether
// its validator's node is able to sign, as far as Rollcall can know.
func (w *world) checkOperatorTransaction(tx chainmodel.Tx, v *validator, up bool) {
	switch {
	case tx.Message == chainmodel.Unstake && (w.Protected || v.delegations != "") && !w.confirmed:
		w.violate(OnRequest, "Rollcall unstakes %s without --abandon-delegations", v.name)
	case tx.Message == chainmodel.Unjail && w.writer.common.Operation == operation.Unjail && !up:
		w.violate(NoJail, "Rollcall unjails %s, whose node cannot sign", v.name)
	}
}

// checkOperatorSuccess checks an unjailing or a submission that has exited 0.
func (w *world) checkOperatorSuccess(j *job, began time.Time) {
	if j.common.Operation == operation.Unjail {
		v := w.named(j.common.Names[0])
		// checkSuccess counts the signatures after the job's own transaction.
		if (!w.mustSign(v) || v.missed > 0 && !slices.Contains(j.bonded, v)) && !w.faultSince(v, began) {
			w.violate(Proven, "%s exits 0, but %s does not sign", j.name, v.name)
		}
	}
	if j.file == nil {
		return
	}
	r := w.chain.Validator(j.file.validator.operator)
	done := map[v1alpha1.TxKind]bool{
		v1alpha1.TxStake: r.Power > 0, v1alpha1.TxUnstake: r.Power == 0, v1alpha1.TxUnjail: r.Status == chain.Bonded, v1alpha1.TxRotate: r.Key == j.file.Key,
	}
	if !done[j.file.Kind] {
		w.violate(Proven, "%s exits 0, but its %s transaction has had no effect", j.name, j.file.Kind)
	}
}
