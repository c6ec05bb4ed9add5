package adopt

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Operations predicts whether three operations will work on a chain node after the adoption: a rolling restart (Roll), an upgrade, and a
// replacement of the chain data (Resync).
type Operations struct {
	Roll, Upgrade, Resync diag.Finding
	// ResyncByJob is true if a resync would run in a Job. It then needs a snapshot archive, and the permission to create the Job.
	ResyncByJob bool
}

// listWorkloads reads the pods and workloads of the proposed network, in the same way as an operation does.
func (a *adoption) listWorkloads(ctx context.Context) (err error) {
	a.workloads, err = workload.New(a.clients, a.network).List(ctx)
	a.checker = restartcheck.Checker{
		Clients:    a.clients,
		Network:    a.network,
		NodeStates: a.workloads,
		Now:        time.Now(),
		Cache:      &restartcheck.Cache{},
	}
	return err
}

// readTotalPower reads the voting power of the whole chain, which includes the validators outside this network.
func (a *adoption) readTotalPower(ctx context.Context) error {
	set, err := a.adapter.Set(ctx, a.adapter.Endpoints()[0], 0)
	if err != nil {
		return fmt.Errorf("read the consensus set: %w", err)
	}
	a.totalPower = set.TotalPower()
	return nil
}

// predictOperations sets the Operations of each node of the proposed network.
func (a *adoption) predictOperations(ctx context.Context) error {
	for _, chainNode := range a.managedNodes() {
		if !chainNode.isFuturePod {
			chainNode.operations = a.operationsOf(ctx, chainNode)
		}
	}
	// An upgrade must include all nodes. So if one validator with voting power cannot be upgraded, or if the chain could not resume
	// after a restart, the upgrade is unsupported for every node.
	var obstacle diag.Finding
	for _, chainNode := range a.validatorNodes() {
		if chainNode.operations != nil && chainNode.operations.Upgrade.Severity == diag.Failed && chainNode.status.VotingPower > 0 {
			obstacle = chainNode.operations.Upgrade
			obstacle.Message = "an upgrade must include validator " + chainNode.name
		}
	}
	const useLatestPodTemplate = false
	if finding, found := hazard.FirstRestartBlocker(a.recoveryHazards, useLatestPodTemplate); found {
		obstacle = finding
	}
	for _, chainNode := range a.managedNodes() {
		if chainNode.operations != nil && chainNode.operations.Upgrade.Severity == diag.OK && obstacle.Message != "" {
			chainNode.operations.Upgrade = obstacle
		}
	}
	return nil
}

// operationsOf predicts the operations for one chain node, without regard to the obstacles on other nodes.
func (a *adoption) operationsOf(ctx context.Context, chainNode *node) *Operations {
	ordinal, _ := a.workloads.Layout.Ordinal(chainNode.name)
	if reason, fix := a.reasonWatchOnly(chainNode); reason != "" && a.workloads.Layout.IsWatchOnly(ordinal) {
		unsupported := diag.Finding{Severity: diag.Failed, Message: reason, Advice: fix}
		return &Operations{Roll: unsupported, Upgrade: unsupported, Resync: unsupported}
	}
	operations := &Operations{Roll: capability.PredictRoll(ctx, a.checker, ordinal), Upgrade: capability.PredictUpgrade(ctx, a.checker, ordinal)}
	operations.Resync, operations.ResyncByJob = capability.PredictResync(ctx, a.checker, ordinal)
	if chainNode.role == Follower && operations.Upgrade.Severity == diag.OK && a.imageDiffers(chainNode, workload.Repository) {
		operations.Upgrade = diag.Finding{
			Severity: diag.Failed, Message: chainNode.image() + " is not from the repository of a validator's image",
			Advice: remedy.Text("run the validators' image, or upgrade the node with its own tool"),
		}
	}
	// Check whether the chain keeps its quorum while this node is stopped, assuming that all other validators sign. A validator with
	// several nodes behind one remote signer keeps signing while one of those nodes restarts.
	power := quorum.Power{Total: a.totalPower, Live: a.totalPower}
	if len(chainNode.signerGroup) == 0 && !power.KeepsQuorumIfStopped(chainNode.status.VotingPower) {
		for _, prediction := range []*diag.Finding{&operations.Roll, &operations.Resync} {
			if prediction.Message == "" {
				prediction.Severity = diag.Warning
				prediction.Message = "the validator has a third of the voting power or more, so blocks pause while it restarts"
				prediction.Advice = remedy.Text("add --allow-pause to the operation")
			}
		}
	}
	return operations
}
