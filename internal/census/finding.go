package census

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file adds advice to the health of a chain node or of the chain. The health comes from a Census.

// Finding is the health of a chain node or of the chain, with advice for the user. The status and doctor commands,
// the web dashboard and the automatic repair all display findings, so they give the same advice.
type Finding struct {
	// Node is the node's name; empty for the chain.
	Node string
	Verdict
	Recommendation
}

// Recommendation is what a user can do about a finding. The zero value means that nothing is to be done.
type Recommendation struct {
	Advice remedy.Advice
	// Command is an optional command to run as part of Advice.
	Command remedy.Command
}

// FullAdvice returns Advice followed by Command.
func (f Recommendation) FullAdvice() remedy.Advice {
	return remedy.Join(": ", f.Advice, f.Command.Advice())
}

// NeedsAttention reports whether a validator has stopped signing for a reason other than a chain halt.
func (v Verdict) NeedsAttention() bool {
	return v.State == Down && v.Reason != ReasonHalted ||
		v.Reason == ReasonJailed || v.Reason == ReasonTombstoned
}

// ruleIndex returns the index of a reason in Rules, or len(Rules) if it has no rule.
func ruleIndex(reason Reason) int {
	if i := slices.IndexFunc(Rules, func(r Rule) bool { return r.Reason == reason }); i >= 0 {
		return i
	}
	return len(Rules)
}

// MostImportantFinding returns the finding whose reason comes first in Rules. The list must not be empty.
func MostImportantFinding(findings []Finding) Finding {
	return slices.MinFunc(findings, func(a, b Finding) int { return ruleIndex(a.Reason) - ruleIndex(b.Reason) })
}

// FindingSubject is the chain node that a finding is about.
type FindingSubject struct {
	Network *v1alpha1.ValidatorNetwork
	Layout  roster.Layout // the names, workloads and clusters of the network's nodes
	Ordinal int           // the node's number in the network
	Pod     *corev1.Pod   // may be nil
	Halted  bool          // whether the chain is halted

	// These fields are set only for ReasonKeyMismatch.
	entry             v1alpha1.RosterEntry // the validator's entry in status.roster
	runsWithSecretKey bool                 // the node is known to have loaded the key that its Secret holds
}

// Finding combines a health verdict with the advice for its reason.
func (s FindingSubject) Finding(verdict Verdict) Finding {
	finding := Finding{Node: s.name(), Verdict: verdict}
	if i := ruleIndex(verdict.Reason); i < len(Rules) {
		finding.Recommendation = Rules[i].Recommend(s)
	}
	if verdict.Reason == ReasonJailed && s.Pod != nil && !workload.IsReady(s.Pod) { // unjail would be refused
		pod := s.PodFinding(time.Now())
		finding.Recommendation = Recommendation{remedy.New("it can be unjailed once its pod is ready; %s", pod.Advice), pod.Command}
	}
	return finding
}

// PodFinding returns the finding for a failing node, based only on its pod.
func (s FindingSubject) PodFinding(now time.Time) Finding {
	reason, message := PodProblem(s.Pod, now)
	return s.Finding(Verdict{Down, cmp.Or(reason, ReasonNotSigning), cmp.Or(message, podIsReady)})
}

// StakeFinding returns the finding for a validator outside the consensus set, based only on its staking status.
func (s FindingSubject) StakeFinding(status chain.Status) Finding {
	reason, message := whyInactive(Validator{StakingRecord: chain.StakingRecord{Status: status}})
	return s.Finding(Verdict{Inactive, reason, message})
}

func (s FindingSubject) name() string { return s.Layout.Name(s.Ordinal) }

func (s FindingSubject) podName() string {
	if s.Pod != nil && s.Layout.PodNameVaries(s.Ordinal) {
		return s.Pod.Name
	}
	return s.Layout.PodName(s.Ordinal)
}

// recommendKubectl recommends a kubectl command, addressed to the cluster that runs the node.
func (s FindingSubject) recommendKubectl(purpose, args string) Recommendation {
	return Recommendation{remedy.Text(purpose), remedy.Kubectl("%s", args).InCluster(s.Layout.Cluster(s.Ordinal))}
}

// FindingSubject returns a node of the census as the subject of a finding.
func (c *Census) FindingSubject(vnet *v1alpha1.ValidatorNetwork, validator Validator) FindingSubject {
	return FindingSubject{Network: vnet, Layout: c.NodeStates.Layout, Ordinal: validator.Ordinal, Pod: validator.Pod, Halted: c.IsHalted()}
}

// Finding returns the health of one node, with advice.
func (c *Census) Finding(vnet *v1alpha1.ValidatorNetwork, validator Validator) Finding {
	return c.FindingSubject(vnet, validator).Finding(c.Health(validator))
}

// Findings returns the finding for each validator, by ordinal. If several chain nodes sign for a validator through one
// remote signer, the finding describes one that works, if there is any.
func (c *Census) Findings(vnet *v1alpha1.ValidatorNetwork) map[int]Finding {
	all := make(map[int]Finding, len(c.Validators))
	for _, validator := range c.Validators {
		all[validator.Ordinal] = c.Finding(vnet, c.WorkingNodeOf(validator))
	}
	return all
}

// ChainFinding returns the health of the chain, with advice. It does not determine the cause of a halt; use
// Collector.DiagnoseHalt for that.
func (c *Census) ChainFinding(vnet *v1alpha1.ValidatorNetwork) Finding {
	if f, halted := UpgradeFinding(vnet, c.Height); halted {
		return f
	}
	f := Finding{Verdict: c.ChainHealth()}
	if f.State == Down {
		f.Recommendation = recommendHaltDiagnosis
	}
	return f
}

// LostQuorumFinding returns the finding for a chain that has stopped at a height, and whose ready pods lack a quorum.
func LostQuorumFinding(height int64) Finding {
	message := fmt.Sprintf("the chain is halted at height %d, and the ready pods lack a quorum", height)
	return Finding{Verdict: Verdict{Down, ReasonHalted, message}, Recommendation: recommendHaltDiagnosis}
}

var recommendHaltDiagnosis = Recommendation{remedy.Text("find the cause, and the command that restarts the chain"), remedy.Doctor()}

// UpgradeFinding returns the finding for a chain that has stopped at the height of an unfinished upgrade. This case
// needs its own check: the last commits still look healthy, and the halt may be too recent for Census.IsHalted.
func UpgradeFinding(vnet *v1alpha1.ValidatorNetwork, height int64) (_ Finding, halted bool) {
	if len(vnet.Status.Upgrades) == 0 {
		return Finding{}, false
	}
	upgrade := vnet.Status.Upgrades[0]
	message := fmt.Sprintf("the chain is halted at height %d for upgrade %q", upgrade.Height, upgrade.Name)
	recommendation := Recommendation{remedy.New("if the upgrade fails, %s", recommendHaltDiagnosis.Advice), recommendHaltDiagnosis.Command}
	halted = !upgrade.Applied && (height == upgrade.Height || height == upgrade.Height-1)
	return Finding{Verdict: Verdict{Down, ReasonHalted, message}, Recommendation: recommendation}, halted
}
