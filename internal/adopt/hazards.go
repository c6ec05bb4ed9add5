package adopt

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Hazard is a risk that the adoption does not remove, such as a setting that could make a validator double-sign. The user sees the hazards
// before confirming the adoption.
type Hazard = hazard.Finding

func (a *adoption) warn(message string, fix remedy.Advice) {
	if h := (Hazard{Message: message, Advice: fix}); !slices.Contains(a.hazards, h) {
		a.hazards = append(a.hazards, h)
	}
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
		if chainNode.isFuturePod {
			continue
		}
		a.checkWorkload(chainNode)
		if err := a.checkVolumeClaims(ctx, chainNode); err != nil {
			return err
		}
	}
	a.checkSharedSet()
	a.checkRecoveryHazards(ctx)
	a.checkRestarts(ctx)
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

// checkRecoveryHazards reports what would hinder an upgrade or a recovery.
func (a *adoption) checkRecoveryHazards(ctx context.Context) {
	report, err := hazard.FindInNetwork(ctx, a.clients, a.network, a.workloads)
	if err != nil {
		report.Unchecked = append(report.Unchecked, Hazard{Message: step.ErrorLine(err)})
	}
	a.recoveryHazards = report
	for _, finding := range report.Findings {
		a.warn(finding.Message, finding.Advice)
	}
	for _, finding := range report.Unchecked {
		a.warn(finding.Message, remedy.New("after the adoption, run as an administrator of the namespace: %s", remedy.Doctor()))
	}
}

// checkRestarts runs the checks that precede every restart, and warns about each node that might not start again.
func (a *adoption) checkRestarts(ctx context.Context) {
	workloads := a.workloads
	a.needsInspection = a.checker.AnyNeedsInspection(ctx)
	if workloads.IsCosmovisorUncertain(workloads.ExpectedValidators()) {
		a.warn("a node sets DAEMON_NAME, but its command does not show Cosmovisor, so an upgrade without a new image raises an alert",
			remedy.Text("if a script starts Cosmovisor, set spec.workload.cosmovisor to true after the adoption"))
	}
	for _, result := range a.checker.Report(ctx, restartcheck.PossibleRestarts(workloads, workloads.ExpectedNodes())) {
		// "kubectl rollcall doctor" lists the other inconclusive checks.
		if result.Verdict >= restartcheck.Warning || result.NeedsInspection {
			a.warn(result.Text(), result.Advice)
		}
	}
}

// checkWorkload warns about a workload that could make a validator double-sign, or that exposes its consensus key.
func (a *adoption) checkWorkload(chainNode *node) {
	ordinal, _ := a.workloads.Layout.Ordinal(chainNode.name)
	// checkRestarts covers the Deployments that Rollcall restarts. This check is for a Deployment that Rollcall only observes.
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

// checkVolumeClaims warns about each PersistentVolumeClaim of the node that is at risk of being deleted.
func (a *adoption) checkVolumeClaims(ctx context.Context, chainNode *node) error {
	for _, volume := range chainNode.pod.Spec.Volumes {
		if volume.PersistentVolumeClaim == nil {
			continue
		}
		name := volume.PersistentVolumeClaim.ClaimName
		claim, err := a.clients.ForCluster(chainNode.cluster).Kube.CoreV1().PersistentVolumeClaims(a.namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return explainAPIError(err, "get", "persistentvolumeclaims", a.namespace, name)
		}
		if f, found := hazard.FindVolumeDeletionRisk(claim, chainNode.statefulSet); found {
			a.warn(f.Message, f.Advice)
		}
	}
	return nil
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
