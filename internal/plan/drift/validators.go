package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file reports the drift of the chain and of each validator: problems with its pod, its stake or its signatures.

// Halted is the kind of drift in which the chain produces no blocks.
const Halted = census.ReasonHalted

// reportChain reports a halted chain. For the validators of a halted chain, only pod problems are reported, and not
// missing signatures.
func (f *finder) reportChain() {
	if health := f.observed.ChainHealth(); health.State == census.Down {
		f.addForUser(Halted, "chain "+f.vnet.Spec.Chain.ChainID, fmt.Sprintf("is halted at height %d", f.observed.Height), f.observed.ChainFinding(f.vnet))
	}
}

// reportValidator reports the differences of one validator of this network.
func (f *finder) reportValidator(validator *census.Validator) {
	name := f.layout.Name(validator.Ordinal)
	if validator.HasMovedKey() {
		return // its key has moved to another ValidatorNetwork, which manages it now
	}
	if !f.desired.Has(validator.Ordinal) {
		f.reportUndesired(validator, name)
		return
	}
	f.reportAdditionalNodes(validator)
	if f.reportDivergence(validator, name) || f.reportPod(validator, name) {
		return
	}
	switch validator.StakingRecord.Status {
	case chain.Tombstoned:
		const observation = "is tombstoned: its key double-signed and can never be used again"
		f.addForUser(Tombstoned, name, observation, f.observed.Finding(f.vnet, *validator))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" "+observation))
	case chain.Jailed:
		f.reportJailed(validator, name)
	case chain.Waiting:
		f.add(OutsideActiveSet, name, "is staked, but the chain's active set is full",
			remedy.Text("not repaired: raise the chain's maximum validator count or the stake"))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is outside the active set"))
	case chain.Unstaked, chain.Unstaking:
		f.reportUnstaked(validator, name)
	default:
		f.reportNotSigning(validator, name)
	}
}

// reportAdditionalNodes reports the differences of the additional nodes that share a desired validator's remote signer.
func (f *finder) reportAdditionalNodes(validator *census.Validator) {
	for _, node := range f.observed.NodesOf(*validator)[1:] {
		if name := f.layout.Name(node.Ordinal); !f.reportDivergence(&node, name) && !f.reportPod(&node, name) && f.observed.IsDownButCovered(node) {
			f.reportNotSigning(&node, name)
		}
	}
}

// reportNotSigning reports a validator in the consensus set that does not sign, whatever the state of its pod.
func (f *finder) reportNotSigning(validator *census.Validator, name string) {
	switch finding := f.observed.Finding(f.vnet, *validator); {
	case f.isStarting(name):
	case f.observed.IsDownButCovered(*validator):
		f.addForUser(NotSigning, name, "does not vote, while another node of its signer does: "+finding.Message, finding)
	case finding.Severity != diag.Failed, finding.Reason == census.ReasonHalted:
	case finding.Reason == census.ReasonNotSigning:
		f.addForUser(NotSigning, name, "is ready and in the consensus set, but is not signing", finding)
	default:
		f.addForUser(NotSigning, name, "is in the consensus set, but is not signing: "+finding.Message, finding)
	}
}

// startupBlocks is how long the validators of a new chain get to start. The chain begins as soon as two thirds of them run.
const startupBlocks = 60

// isStarting reports whether a node of a new chain has not been seen to work yet, and still has time to start.
func (f *finder) isStarting(name string) bool {
	return f.isNew() && f.observed.Height <= startupBlocks && !f.observed.IsHalted() && f.vnet.Status.ProvenRevisions[name] == ""
}

func (f *finder) reportJailed(validator *census.Validator, name string) {
	observation, finding := "is jailed", f.observed.FindingSubject(f.vnet, *validator).StakeFinding(chain.Jailed)
	if until := validator.StakingRecord.JailedUntil; !until.IsZero() {
		observation += " until " + until.UTC().Format("15:04:05")
	}
	switch failed, refused := plan.FailedJoins(f.vnet, f.observed, validator); {
	case !f.vnet.Spec.Safety.Unjail:
		f.addForUser(Jailed, name, observation+", and spec.safety.unjail is not set", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	// Each jailing slashes the stake again, so do not unjail a validator that is likely to fail again.
	case network.IsRevisionFailed(f.vnet, f.observed.NodeStates.ByOrdinal[validator.Ordinal].PodRevision):
		f.addForUser(Jailed, name, observation+", and its pod has a template that has failed", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case failed >= maxFailedJoins:
		f.addForUser(Jailed, name, observation+", and did not sign after it had joined", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case failed+refused >= maxFailedJoins:
		f.addForUser(Jailed, name, observation+", and the last repairs have ended without a proof of its signatures", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case validator.StakingRecord.JailedUntil.After(f.observed.BlockTime):
		f.add(Jailed, name, observation, remedy.Text("repair: unjail when the jail period ends"))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" cannot be unjailed yet"))
	default:
		f.toAdd[validator.Ordinal] = true
		f.add(Jailed, name, observation, f.actionByPolicy("repair: unjail"))
	}
}

// maxFailedJoins limits automatic unjailing. Once a validator has joined the consensus set this many times with the
// same pod, and has not been seen to sign, it stays jailed until a user acts.
const maxFailedJoins = 2

// reportPod reports the problems of a validator's pod. It returns true if they explain the validator's state, so that no
// other check is needed.
func (f *finder) reportPod(validator *census.Validator, name string) bool {
	if f.observed.NodeStates.ByOrdinal[validator.Ordinal].ClusterErr != nil {
		return validator.SetEntry != nil // reportClusters reports the unreadable cluster
	}
	if !f.observed.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod &&
		f.observed.NodeStates.SharedStatefulSet != nil && !roster.IsAuxiliary(validator.Ordinal) {
		return true // determineTarget reports that the StatefulSet has too few replicas
	}
	finding := f.observed.FindingSubject(f.vnet, *validator).PodFinding(f.observed.TakenAt)
	switch reason := finding.Reason; {
	case reason == census.ReasonPodMissing && !f.adviceForStoppedWorkload(validator).IsEmpty():
		f.add(PodMissing, name, "has no pod", remedy.New("not repaired: %s", f.adviceForStoppedWorkload(validator)))
	case reason == census.ReasonPodMissing && f.observed.NodeStates.ByOrdinal[validator.Ordinal].NoPodReason != "":
		f.add(PodMissing, name, "has no pod: "+f.observed.NodeStates.ByOrdinal[validator.Ordinal].NoPodReason,
			remedy.Text("not repaired: another tool manages its workload"))
	case reason == census.ReasonPodMissing && f.blockedPods.Has(validator.Ordinal):
		f.add(PodMissing, name, "has no pod, because its StatefulSet waits for a lower pod to be ready",
			remedy.Text("repair: create the pod"))
	case reason == census.ReasonPodMissing:
		f.add(PodMissing, name, "has no pod", remedy.Text("none: Kubernetes recreates the pod"))
	case workload.IsKubernetesNodeLost(validator.Pod):
		f.addForUser(NodeLost, name, "is on Kubernetes node "+validator.Pod.Spec.NodeName+", which does not respond", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is on a lost Kubernetes node"))
	case reason == census.ReasonPodOverdue:
		f.addForUser(PodStuck, name, finding.Message, finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is stuck terminating"))
	case reason == census.ReasonPodCrashing, reason == census.ReasonPodStuck:
		f.addForUser(PodStuck, name, finding.Message, finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" failed to start"))
	default:
		return false
	}
	return validator.SetEntry != nil
}
