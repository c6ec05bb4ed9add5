package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// warn records a hazard: a risk that the adoption does not remove. The user sees the hazards before confirming the adoption.
func (a *adoption) warn(message string, fix remedy.Advice) {
	a.hazards = diag.AppendUnique(a.hazards, diag.Finding{Severity: diag.Warning, Message: message, Advice: fix})
}

func (a *adoption) findHazards(ctx context.Context) error {
	// The ServiceAccount "rollcall" shows that Rollcall is installed. Errors other than NotFound are ignored, because the user may lack
	// permission to read ServiceAccounts.
	_, err := a.clients.Kube.CoreV1().ServiceAccounts(a.namespace).Get(ctx, "rollcall", metav1.GetOptions{})
	if apierrors.IsNotFound(err) || len(a.ClustersWithoutCRDs) > 0 {
		a.warn("Rollcall is not installed in namespace "+a.namespace+", so no operation can run",
			remedy.Text("install it: docs/guides/install.md"))
	}
	a.checkFollowers()
	for _, chainNode := range a.validatorNodes() {
		if !chainNode.isFuturePod {
			a.checkWorkload(chainNode)
		}
	}
	a.checkSharedSet()
	a.checkSettings(ctx)
	for _, chainNode := range a.nodesWithRole(Validator) {
		if chainNode.stakingRecord.Status != chain.Bonded {
			a.warn(fmt.Sprintf("%s is %s, so it does not sign and verify fails", chainNode.name, chainNode.stakingRecord.Status),
				remedy.New("after the adoption: %s", remedy.Doctor()))
		} else if chainNode.status.VotingPower == 0 && !chainNode.status.CatchingUp {
			a.warn(chainNode.name+" is bonded but not in the consensus set, which may have fewer places than x/staking has bonded validators",
				remedy.New("after the adoption: %s", remedy.Status()))
		}
	}
	return nil
}

// checkSettings runs the checks of doctor on the workloads. It omits their update strategies, which the adoption changes.
func (a *adoption) checkSettings(ctx context.Context) {
	snapshot := checkup.Snapshot{Checker: a.checker, Desired: a.workloads.ExpectedValidators()}
	a.recoveryHazards = checkup.UpgradeHazards(ctx, snapshot)
	for _, f := range diag.AtLeast(diag.Unknown, slices.Concat(checkup.VolumeClaims(ctx, snapshot), a.recoveryHazards)) {
		a.warn(f.Message, cmp.Or(f.Advice, remedy.New("after the adoption, run as an administrator of the namespace: %s", remedy.Doctor())))
	}
	a.needsInspection = a.checker.AnyNeedsInspection(ctx)
	if a.workloads.IsCosmovisorUncertain(snapshot.Desired) {
		a.warn("a node sets DAEMON_NAME, but its command does not show Cosmovisor, so an upgrade without a new image raises an alert",
			remedy.Text("if a script starts Cosmovisor, set spec.workload.cosmovisor to true after the adoption"))
	}
	for _, f := range checkup.Restarts(ctx, snapshot) {
		if f.Severity >= diag.Warning || f.Reason == restartcheck.ReasonInspectionDue { // doctor lists the other inconclusive checks
			a.warn(f.Text().String(), f.Advice)
		}
	}
}

// checkWorkload warns about a workload that could make a validator double-sign, or that exposes its consensus key.
func (a *adoption) checkWorkload(chainNode *node) {
	ordinal, _ := a.workloads.Layout.Ordinal(chainNode.name)
	// checkSettings covers the Deployments that Rollcall restarts. This check is for a Deployment that Rollcall only observes.
	deployment := chainNode.deployment
	if deployment != nil && a.workloads.Layout.IsWatchOnly(ordinal) && deployment.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType {
		a.warn(fmt.Sprintf("Deployment %s may start a new pod before the old pod stops, and the two would double-sign", deployment.Name),
			remedy.Text("set strategy.type: Recreate in its manifest or values"))
	}
	if !chainNode.hasPersistentVolume() {
		a.warn(fmt.Sprintf("%s has no persistent volume, so a new pod loses the signing state and may double-sign", chainNode.workload()),
			remedy.Text("store the node's data directory on a PersistentVolumeClaim"))
	}
	if name := chainNode.keySource.configMap; name != "" {
		a.warn(fmt.Sprintf("ConfigMap %s holds a private consensus key, which every user with the view role can read", name),
			remedy.Text("move the key to a Secret"))
	}
}

// checkSharedSet adds the warnings that apply if all validators share one StatefulSet. Rollcall then controls that StatefulSet's replicas.
func (a *adoption) checkSharedSet() {
	if a.sharedSet == nil {
		return
	}
	for _, chainNode := range a.nodes {
		switch {
		case a.isIgnoredInSharedSet(chainNode):
			a.warn(fmt.Sprintf("%s has no stake and is recorded as retired: a roll restarts it, and a scale-down may stop it", chainNode.name),
				remedy.Text("to stake it instead, add --spare "+chainNode.name))
		case chainNode.role == Spare && !chainNode.isFuturePod:
			a.warn(
				fmt.Sprintf("spare %s runs in the validators' StatefulSet, so the network reports drift and is not Ready until it is staked", chainNode.name),
				remedy.New("after the adoption: %s", remedy.ScaleN()))
		}
	}
}
