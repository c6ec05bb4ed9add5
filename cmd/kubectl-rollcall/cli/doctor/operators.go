package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkOperatorKeys checks the keys that sign the validators' transactions. A validator needs its operator key only when its stake changes, so
// a missing key does not fail the check, but a wrong key does.
func (e *examination) checkOperatorKeys(ctx context.Context, validators []keys.Validator) {
	const check = diag.OperatorKeys
	if len(validators) == 0 || adapters.OperatorEntry(e.network.Spec) == "" || e.network.Spec.Keys.Offline {
		return
	}
	checksBefore := len(e.checks)
	var namesWithoutKey []string
	for _, validatorKeys := range validators {
		switch err := e.validateOperatorKey(ctx, validatorKeys); {
		case errors.Is(err, census.ErrNoOperatorKey):
			namesWithoutKey = append(namesWithoutKey, e.layout.Name(validatorKeys.Ordinal))
		case apierrors.IsForbidden(err):
			e.report(check, diag.Unknown, "you do not have permission to read Secret %s", e.operatorSecretName(validatorKeys.Ordinal))
			return
		case err != nil:
			e.reportError(check, err, e.kubectlCommandFor(validatorKeys.Ordinal, "edit secret %s", e.operatorSecretName(validatorKeys.Ordinal)))
		}
	}
	if len(namesWithoutKey) > 0 {
		first, _ := e.layout.Ordinal(namesWithoutKey[0])
		e.reportWithFix(check, diag.Absent, remedy.New("when needed, set spec.keys.offline or run: %s", e.storeOperatorKeyCommand(ctx, first)),
			"not in the cluster for %s, so an unstake or unjail of these validators would fail", fault.JoinNames(namesWithoutKey))
	}
	if len(e.checks) == checksBefore {
		e.report(check, diag.OK, "%d operator keys are valid", len(validators))
	}
}

// validateOperatorKey returns an error if the validator needs an operator key, and the key is missing or belongs to another operator.
func (e *examination) validateOperatorKey(ctx context.Context, validatorKeys keys.Validator) error {
	validatorKeys, err := e.session.WithOperatorKey(ctx, validatorKeys)
	// For a chain without CometBFT, the operator's address can be derived only inside the cluster, so it is not compared.
	if err != nil || len(validatorKeys.Operator) == 0 || !adapters.UsesCometBFT(e.network.Spec.Chain.Adapter) {
		return err
	}
	identity, err := e.session.Adapter.Identity(validatorKeys)
	if err != nil {
		return err
	}
	for _, entry := range e.network.Status.Roster {
		staked := chain.Status(entry.State).IsEligible()
		// A validator with voting power must have a stake. If the status lists it as unstaked anyway, its stake was queried with the wrong
		// operator address.
		unstakedWithPower := entry.Power > 0 && chain.Status(entry.State) == chain.Unstaked
		otherOperator := staked && entry.Operator != "" && entry.Operator != identity.Operator
		if entry.Address == identity.Address && (otherOperator || unstakedWithPower) {
			return fault.New(fault.Config, "the operator key of %s belongs to %s, which does not operate this validator",
				e.layout.Name(validatorKeys.Ordinal), identity.Operator)
		}
	}
	return nil
}

func (e *examination) operatorSecretName(ordinal int) string {
	return cmp.Or(census.OperatorSecretName(e.network, ordinal), census.SecretName(e.network, ordinal))
}

// storeOperatorKeyCommand returns the command that adds an operator key to a Secret, and keeps the Secret's other entries. It must
// not use kubectl apply, which removes the entries of an earlier apply, such as the consensus key, even with --server-side.
func (e *examination) storeOperatorKeyCommand(ctx context.Context, ordinal int) remedy.Advice {
	name, namespace := e.operatorSecretName(ordinal), e.network.Namespace
	entry := e.layout.ExpandPlaceholders(adapters.OperatorEntry(e.network.Spec), ordinal)
	command := remedy.Kubectl("create secret generic %s --from-file=%s=FILE", name, entry)
	if _, err := e.clientsOf(ordinal).Kube.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		command = remedy.Kubectl("%s --dry-run=client -o yaml", command.Args).
			PipedTo(fmt.Sprintf("kubectl -n %s patch secret %s --patch-file=/dev/stdin", namespace, name))
	}
	return command.InNamespace(namespace).InCluster(e.layout.Cluster(ordinal)).Advice()
}
