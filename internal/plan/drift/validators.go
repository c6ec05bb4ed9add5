package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file reports the drift of the chain and of each validator: problems with its pod, its stake or its signatures.

// Halted is the kind of drift in which the chain produces no blocks.
const Halted = Kind(census.ReasonHalted)

// reportChain reports a halted chain. For the validators of a halted chain, only pod problems are reported, and not
// missing signatures.
func (f *finder) chain() {
	if health := f.c.ChainHealth(); health.State == census.Down {
		f.report(Halted, "chain "+f.n.Spec.Chain.ChainID, fmt.Sprintf("is halted at height %d", f.c.Height), f.c.ChainFinding(f.n))
	}
}

// reportValidator reports the differences of one validator of this network.
func (f *finder) validator(validator *census.Validator) {
	name := f.order.Name(validator.Ordinal)
	if validator.Elsewhere() {
		return // another network manages it
	}
	if !f.wanted.Has(validator.Ordinal) {
		f.reportSurplus(validator, name)
		return
	}
	f.furtherNodes(validator)
	if f.diverged(validator, name) || f.pod(validator, name) {
		return
	}
	switch validator.Record.Status {
	case chain.Tombstoned:
		const observation = "is tombstoned: its key double-signed and can never be used again"
		f.report(Tombstoned, name, observation, f.c.Finding(f.n, *validator))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" "+observation))
	case chain.Jailed:
		f.jailed(validator, name)
	case chain.Waiting:
		f.add(Waiting, name, "is staked, but the chain's active set is full",
			remedy.Text("not repaired: raise the chain's maximum validator count or the stake"))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is outside the active set"))
	case chain.Unstaked, chain.Unstaking:
		f.unstaked(validator, name)
	default:
		f.silent(validator, name)
	}
}

// reportAdditionalNodes reports the differences of the additional nodes that share a desired validator's remote signer.
func (f *finder) furtherNodes(validator *census.Validator) {
	for _, node := range f.c.NodesOf(*validator)[1:] {
		if name := f.order.Name(node.Ordinal); !f.diverged(&node, name) && !f.pod(&node, name) && f.c.Redundant(node) {
			f.silent(&node, name)
		}
	}
}

// reportNotSigning reports a validator in the consensus set that does not sign, whatever the state of its pod.
func (f *finder) silent(validator *census.Validator, name string) {
	switch finding := f.c.Finding(f.n, *validator); {
	case f.c.Redundant(*validator):
		f.report(Silent, name, "does not vote, while another node of its signer does: "+finding.Message, finding)
	case finding.State != census.Down, finding.Reason == census.ReasonHalted:
	case finding.Reason == census.ReasonSilent:
		f.report(Silent, name, "is ready and in the consensus set, but is not signing", finding)
	default:
		f.report(Silent, name, "is in the consensus set, but is not signing: "+finding.Message, finding)
	}
}

func (f *finder) jailed(validator *census.Validator, name string) {
	observation, finding := "is jailed", f.c.Subject(f.n, *validator).StakeFinding(chain.Jailed)
	if until := validator.Record.JailedUntil; !until.IsZero() {
		observation += " until " + until.UTC().Format("15:04:05")
	}
	switch failed, refused := plan.FailedJoins(f.n, f.c, validator); {
	case !f.n.Spec.Safety.Unjail:
		f.report(Jailed, name, observation+", and spec.safety.unjail is not set", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
		// Each jailing slashes the stake again, so do not unjail a validator that is likely to fail again.
	case network.Failed(f.n, f.c.Units.Each[validator.Ordinal].Revision):
		f.report(Jailed, name, observation+", and its pod has a template that has failed", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case failed >= maxFailedJoins:
		f.report(Jailed, name, observation+", and did not sign after it had joined", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case failed+refused >= maxFailedJoins:
		f.report(Jailed, name, observation+", and the last repairs have ended without a proof of its signatures", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case validator.Record.JailedUntil.After(f.c.BlockTime):
		f.add(Jailed, name, observation, remedy.Text("repair: unjail when the jail period ends"))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" cannot be unjailed yet"))
	default:
		f.up[validator.Ordinal] = true
		f.add(Jailed, name, observation, f.actionByPolicy("repair: unjail"))
	}
}

// maxFailedJoins is how many times reconcile brings a validator into the set with the same pod, if that pod then
// does not sign.
const maxFailedJoins = 2

// reportPod reports the problems of a validator's pod. It returns true if they explain the validator's state, so that no
// other check is needed.
func (f *finder) pod(validator *census.Validator, name string) bool {
	if f.c.Units.Each[validator.Ordinal].Unknown != nil {
		return validator.Member != nil // reported with its cluster
	}
	if !f.c.Units.Each[validator.Ordinal].Asked && f.c.Units.Set != nil && !roster.IsFurther(validator.Ordinal) {
		return true // reported with the target count
	}
	finding := f.c.Subject(f.n, *validator).PodFinding(f.c.Taken)
	switch reason := finding.Reason; {
	case reason == census.ReasonPodMissing && f.c.Units.Each[validator.Ordinal].Lacks != "":
		f.add(PodMissing, name, "has no pod: "+f.c.Units.Each[validator.Ordinal].Lacks,
			remedy.Text("not repaired: another tool manages its workload"))
	case reason == census.ReasonPodMissing && f.heldBack.Has(validator.Ordinal):
		f.add(PodMissing, name, "has no pod, because its StatefulSet waits for a lower pod to be ready",
			remedy.Text("repair: create the pod"))
	case reason == census.ReasonPodMissing:
		f.add(PodMissing, name, "has no pod", remedy.Text("none: Kubernetes recreates the pod"))
	case workload.NodeLost(validator.Pod):
		f.report(NodeLost, name, "is on Kubernetes node "+validator.Pod.Spec.NodeName+", which does not respond", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is on a lost Kubernetes node"))
	case reason == census.ReasonPodOverdue:
		f.report(PodStuck, name, finding.Message, finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is stuck terminating"))
	case reason == census.ReasonPodCrashing, reason == census.ReasonPodStuck:
		f.report(PodStuck, name, finding.Message, finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" failed to start"))
	default:
		return false
	}
	return validator.Member != nil
}
