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

// Halted is the difference of a chain that produces no blocks.
const Halted = Kind(census.ReasonHalted)

// chain reports a halted chain. Its members are then reported only for their pods.
func (f *finder) chain() {
	if h := f.c.ChainHealth(); h.State == census.Down {
		f.add(Halted, "chain "+f.n.Spec.Chain.ChainID, fmt.Sprintf("is halted at height %d",
			f.c.Height), remedy.New("not repaired: find the cause with %s, which names the command that restarts the chain", remedy.Doctor()))
	}
}

// validator compares one validator of the deployment.
func (f *finder) validator(v *census.Validator) {
	name := f.order.Name(v.Ordinal)
	if v.Elsewhere() {
		return // another network looks after it
	}
	if !f.wanted.Has(v.Ordinal) {
		f.leaver(v, name)
		return
	}
	f.furtherNodes(v)
	if f.diverged(v, name) || f.pod(v, name) {
		return
	}
	switch v.Record.Status {
	case chain.Tombstoned:
		const stop = "is tombstoned: its key double-signed and can never be used again"
		f.add(Tombstoned, name, stop, remedy.New("not repaired: run %s", remedy.Replace(name)))
		f.stops = append(f.stops, remedy.Text(name+" "+stop))
	case chain.Jailed:
		f.jailed(v, name)
	case chain.Waiting:
		f.add(Waiting, name, "is staked, but the chain's active set is full", remedy.Text("not repaired: raise the chain's maximum validator count or the stake"))
		f.stops = append(f.stops, remedy.Text(name+" is outside the active set"))
	case chain.Unstaked, chain.Unstaking:
		f.unstaked(v, name)
	default:
		f.silent(v, name)
	}
}

// furtherNodes compares the further nodes of a desired validator.
func (f *finder) furtherNodes(v *census.Validator) {
	for _, node := range f.c.NodesOf(*v)[1:] {
		if name := f.order.Name(node.Ordinal); !f.diverged(&node, name) && !f.pod(&node, name) && f.c.Redundant(node) {
			f.silent(&node, name)
		}
	}
}

// silent reports a member that does not sign, whatever the state of its pod.
func (f *finder) silent(v *census.Validator, name string) {
	pod := f.order.Pod(v.Ordinal)
	switch h := f.c.Health(*v); {
	case f.c.Redundant(*v):
		f.add(Silent, name, "does not vote, while another node of its signer does: "+h.Message, remedy.New("not repaired: check the log (%s)",
			remedy.Kubectl("logs %s", pod).InCluster(f.order.Cluster(v.Ordinal))))
	case h.State != census.Down, h.Reason == census.ReasonHalted:
	case h.Reason == census.ReasonSilent:
		f.add(Silent, name, "is ready and in the consensus set, but is not signing", remedy.New("not repaired: check the log (%s)",
			remedy.Kubectl("logs %s", pod).InCluster(f.order.Cluster(v.Ordinal))))
	case workload.Ready(v.Pod):
		f.add(Silent, name, "is in the consensus set, but is not signing: "+h.Message, remedy.New("not repaired: check the log (%s)",
			remedy.Kubectl("logs %s", pod).InCluster(f.order.Cluster(v.Ordinal))))
	default:
		f.add(Silent, name, "is in the consensus set, but is not signing: "+h.Message, remedy.New("not repaired: inspect the pod (%s)",
			remedy.Kubectl("describe pod %s", pod).InCluster(f.order.Cluster(v.Ordinal))))
	}
}

func (f *finder) jailed(v *census.Validator, name string) {
	found := "is jailed"
	if e := v.Record.JailedUntil; !e.IsZero() {
		found += " until " + e.UTC().Format("15:04:05")
	}
	switch {
	case !f.n.Spec.Safety.Unjail:
		f.add(Jailed, name, found, remedy.New("not repaired: fix the cause, then run %s, or set spec.safety.unjail", remedy.Unjail(name)))
		f.stops = append(f.stops, remedy.Text(name+" is jailed"))
		// Each jailing slashes the stake again.
	case network.Failed(f.n, f.c.Units.Each[v.Ordinal].Revision):
		f.add(Jailed, name, found, remedy.New("not repaired: its pod has a template that has failed; fix that template, or run %s", remedy.Unjail(name)))
		f.stops = append(f.stops, remedy.Text(name+" is jailed"))
	case plan.FailedJoins(f.n, f.c, v) >= maxFailedJoins:
		f.add(Jailed, name, found, remedy.New("not repaired: it did not sign after it had joined; fix the cause, then run %s", remedy.Unjail(name)))
		f.stops = append(f.stops, remedy.Text(name+" is jailed"))
	case v.Record.JailedUntil.After(f.c.BlockTime):
		f.add(Jailed, name, found, remedy.Text("repair: unjail when the jail period ends"))
		f.stops = append(f.stops, remedy.Text(name+" cannot be unjailed yet"))
	default:
		f.up[v.Ordinal] = true
		f.add(Jailed, name, found, f.answer("repair: unjail"))
	}
}

// maxFailedJoins is how often reconcile lets a validator join with one pod that then does not sign.
const maxFailedJoins = 2

// pod compares a validator's pod, and reports whether that explains all the rest.
func (f *finder) pod(v *census.Validator, name string) bool {
	if f.c.Units.Each[v.Ordinal].Unknown != nil {
		return v.Member != nil // reported with its cluster
	}
	if !f.c.Units.Each[v.Ordinal].Asked && f.c.Units.Set != nil && !roster.IsFurther(v.Ordinal) {
		return true // the target says so already
	}
	switch reason, problem := census.PodProblem(v.Pod, f.c.Taken); {
	case reason == census.ReasonPodMissing && f.c.Units.Each[v.Ordinal].Lacks != "":
		f.add(PodMissing, name, "has no pod: "+f.c.Units.Each[v.Ordinal].Lacks, remedy.Text("not repaired: another tool manages its workload"))
	case reason == census.ReasonPodMissing && f.heldBack.Has(v.Ordinal):
		f.add(PodMissing, name, "has no pod, because its StatefulSet waits for a lower pod to be ready", remedy.Text("repair: create the pod"))
	case reason == census.ReasonPodMissing:
		f.add(PodMissing, name, "has no pod", remedy.Text("none: Kubernetes recreates the pod"))
	case workload.NodeLost(v.Pod):
		f.add(NodeLost, name, "is on Kubernetes node "+v.Pod.Spec.NodeName+", which does not respond", remedy.New("not repaired: %s", workload.LostNodeAdvice(v.Pod)))
		f.stops = append(f.stops, remedy.Text(name+" is on a lost Kubernetes node"))
	case reason == census.ReasonPodOverdue:
		f.add(PodStuck, name, problem, remedy.New("not repaired: %s", workload.LostNodeAdvice(v.Pod)))
		f.stops = append(f.stops, remedy.Text(name+" is stuck terminating"))
	case reason == census.ReasonPodCrashing, reason == census.ReasonPodStuck:
		f.add(PodStuck, name, problem, remedy.New("not repaired: fix the pod (%s)", remedy.Kubectl("describe pod %s", f.order.Pod(v.Ordinal)).InCluster(f.order.Cluster(v.Ordinal))))
		f.stops = append(f.stops, remedy.Text(name+" failed to start"))
	default:
		return false
	}
	return v.Member != nil
}
