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

// Halted is the kind for a chain that produces no blocks.
const Halted = Kind(census.ReasonHalted)

// chain reports a halted chain. For its validators, only pod problems are then reported, and not missing
// signatures.
func (f *finder) chain() {
	if h := f.c.ChainHealth(); h.State == census.Down {
		f.report(Halted, "chain "+f.n.Spec.Chain.ChainID, fmt.Sprintf("is halted at height %d", f.c.Height), f.c.ChainFinding(f.n))
	}
}

// validator reports the differences of one validator of this network.
func (f *finder) validator(v *census.Validator) {
	name := f.order.Name(v.Ordinal)
	if v.Elsewhere() {
		return // another network manages it
	}
	if !f.wanted.Has(v.Ordinal) {
		f.reportSurplus(v, name)
		return
	}
	f.furtherNodes(v)
	if f.diverged(v, name) || f.pod(v, name) {
		return
	}
	switch v.Record.Status {
	case chain.Tombstoned:
		const stop = "is tombstoned: its key double-signed and can never be used again"
		f.report(Tombstoned, name, stop, f.c.Finding(f.n, *v))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" "+stop))
	case chain.Jailed:
		f.jailed(v, name)
	case chain.Waiting:
		f.add(Waiting, name, "is staked, but the chain's active set is full",
			remedy.Text("not repaired: raise the chain's maximum validator count or the stake"))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is outside the active set"))
	case chain.Unstaked, chain.Unstaking:
		f.unstaked(v, name)
	default:
		f.silent(v, name)
	}
}

// furtherNodes reports the differences of the additional nodes that share a desired validator's remote signer.
func (f *finder) furtherNodes(v *census.Validator) {
	for _, node := range f.c.NodesOf(*v)[1:] {
		if name := f.order.Name(node.Ordinal); !f.diverged(&node, name) && !f.pod(&node, name) && f.c.Redundant(node) {
			f.silent(&node, name)
		}
	}
}

// silent reports a member that does not sign, whatever the state of its pod.
func (f *finder) silent(v *census.Validator, name string) {
	switch h := f.c.Finding(f.n, *v); {
	case f.c.Redundant(*v):
		f.report(Silent, name, "does not vote, while another node of its signer does: "+h.Message, h)
	case h.State != census.Down, h.Reason == census.ReasonHalted:
	case h.Reason == census.ReasonSilent:
		f.report(Silent, name, "is ready and in the consensus set, but is not signing", h)
	default:
		f.report(Silent, name, "is in the consensus set, but is not signing: "+h.Message, h)
	}
}

func (f *finder) jailed(v *census.Validator, name string) {
	found, finding := "is jailed", f.c.Subject(f.n, *v).StakeFinding(chain.Jailed)
	if e := v.Record.JailedUntil; !e.IsZero() {
		found += " until " + e.UTC().Format("15:04:05")
	}
	switch failed, refused := plan.FailedJoins(f.n, f.c, v); {
	case !f.n.Spec.Safety.Unjail:
		f.report(Jailed, name, found+", and spec.safety.unjail is not set", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
		// Each jailing slashes the stake again.
	case network.Failed(f.n, f.c.Units.Each[v.Ordinal].Revision):
		f.report(Jailed, name, found+", and its pod has a template that has failed", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case failed >= maxFailedJoins:
		f.report(Jailed, name, found+", and did not sign after it had joined", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case failed+refused >= maxFailedJoins:
		f.report(Jailed, name, found+", and the last repairs have ended without a proof of its signatures", finding)
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" is jailed"))
	case v.Record.JailedUntil.After(f.c.BlockTime):
		f.add(Jailed, name, found, remedy.Text("repair: unjail when the jail period ends"))
		f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" cannot be unjailed yet"))
	default:
		f.up[v.Ordinal] = true
		f.add(Jailed, name, found, f.actionByPolicy("repair: unjail"))
	}
}

// maxFailedJoins is how many times reconcile brings a validator into the set with the same pod, if that pod then
// does not sign.
const maxFailedJoins = 2

// pod reports the problems of a validator's pod. It returns true if they explain the validator's state, so that no
// other check is needed.
func (f *finder) pod(v *census.Validator, name string) bool {
	if f.c.Units.Each[v.Ordinal].Unknown != nil {
		return v.Member != nil // reported with its cluster
	}
	if !f.c.Units.Each[v.Ordinal].Asked && f.c.Units.Set != nil && !roster.IsFurther(v.Ordinal) {
		return true // reported with the target count
	}
	finding := f.c.Subject(f.n, *v).PodFinding(f.c.Taken)
	switch reason := finding.Reason; {
	case reason == census.ReasonPodMissing && f.c.Units.Each[v.Ordinal].Lacks != "":
		f.add(PodMissing, name, "has no pod: "+f.c.Units.Each[v.Ordinal].Lacks, remedy.Text("not repaired: another tool manages its workload"))
	case reason == census.ReasonPodMissing && f.heldBack.Has(v.Ordinal):
		f.add(PodMissing, name, "has no pod, because its StatefulSet waits for a lower pod to be ready",
			remedy.Text("repair: create the pod"))
	case reason == census.ReasonPodMissing:
		f.add(PodMissing, name, "has no pod", remedy.Text("none: Kubernetes recreates the pod"))
	case workload.NodeLost(v.Pod):
		f.report(NodeLost, name, "is on Kubernetes node "+v.Pod.Spec.NodeName+", which does not respond", finding)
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
	return v.Member != nil
}
