package doctor

import (
	"cmp"
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkOperatorKeys checks the keys that sign the validators' transactions. A validator needs none until
// its stake changes, so only a wrong key fails the check.
func (x *examination) checkOperatorKeys(ctx context.Context, validators []keys.Validator) {
	const check = "operator keys"
	if len(validators) == 0 || adapters.OperatorEntry(x.network.Spec) == "" || x.network.Spec.Keys.Offline {
		return
	}
	before := len(x.checks)
	var without []string
	for _, k := range validators {
		switch err := x.validateOperatorKey(ctx, k); {
		case errors.Is(err, census.ErrNoOperatorKey):
			without = append(without, x.order.Name(k.Ordinal))
		case apierrors.IsForbidden(err):
			x.note(check, Unknown, "you do not have permission to read Secret %s", x.operatorSecret(k.Ordinal))
			return
		case err != nil:
			x.addError(check, err, x.kubectlFor(k.Ordinal, "edit secret %s", x.operatorSecret(k.Ordinal)))
		}
	}
	if len(without) > 0 {
		first, _ := x.order.Ordinal(without[0])
		x.add(check, Absent, remedy.New("when needed, set spec.keys.offline or run: %s", x.storeOperatorKey(first)),
			"not in the cluster for %s, so an unstake or unjail of these validators would fail", fault.Names(without))
	}
	if len(x.checks) == before {
		x.note(check, OK, "%d operator keys are valid", len(validators))
	}
}

// validateOperatorKey returns an error unless the validator's operator key can sign for it, or none is needed.
func (x *examination) validateOperatorKey(ctx context.Context, k keys.Validator) error {
	k, err := x.session.WithOperatorKey(ctx, k)
	// The other adapters derive an address only inside the cluster.
	if err != nil || len(k.Operator) == 0 || !adapters.OnCometBFT(x.network.Spec.Chain.Adapter) {
		return err
	}
	id, err := x.session.Adapter.Identity(k)
	if err != nil {
		return err
	}
	for _, e := range x.network.Status.Roster {
		staked := chain.Status(e.State).Eligible()
		// A validator with voting power cannot be unstaked. That state means that its stake was queried with the wrong
		// operator address.
		unstakedWithPower := e.Power > 0 && chain.Status(e.State) == chain.Unstaked
		otherOperator := staked && e.Operator != "" && e.Operator != id.Operator
		if e.Address == id.Address && (otherOperator || unstakedWithPower) {
			return fault.New(fault.Config, "the operator key of %s belongs to %s, which does not operate this validator",
				x.order.Name(k.Ordinal), id.Operator)
		}
	}
	return nil
}

func (x *examination) operatorSecret(ordinal int) string {
	return cmp.Or(census.OperatorSecretName(x.network, ordinal), census.SecretName(x.network, ordinal))
}

// storeOperatorKey returns the command that adds an operator key, and keeps a Secret's other entries.
func (x *examination) storeOperatorKey(ordinal int) remedy.Advice {
	return remedy.Kubectl("create secret generic %s --from-file=%s=FILE --dry-run=client -o yaml",
		x.operatorSecret(ordinal), x.order.Expand(adapters.OperatorEntry(x.network.Spec), ordinal)).
		Into("kubectl apply --server-side --field-manager=operator-key -f -").In(x.network.Namespace).InCluster(x.order.Cluster(ordinal)).Advice()
}
