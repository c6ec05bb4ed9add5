package census

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file adds advice to the health of a chain node or of the chain. The health comes from a Census.

// Recommendation is what a user can do about a reason. The zero value means that nothing is to be done.
type Recommendation struct {
	Advice  remedy.Advice
	Command remedy.Command // an optional command, which Advice leads up to
}

// severities are the severities of the findings in each state.
var severities = map[State]diag.Severity{Healthy: diag.OK, Degraded: diag.Warning, Down: diag.Failed, Inactive: diag.Absent}

// finding returns the verdict as a finding about the subjects.
func (v Verdict) finding(r Recommendation, subjects ...string) diag.Finding {
	return diag.Finding{
		Check: diag.Consensus, Severity: severities[v.State], Reason: v.Reason, Subjects: subjects,
		Message: v.Message, Advice: r.Advice, Command: r.Command,
	}
}

// VerdictOf returns the health that a finding of this package reports.
func VerdictOf(f diag.Finding) Verdict {
	for state, severity := range severities {
		if severity == f.Severity {
			return Verdict{state, f.Reason, f.Message}
		}
	}
	return Verdict{}
}

// NeedsAttention reports whether a validator has stopped signing for a reason other than a chain halt.
func NeedsAttention(f diag.Finding) bool {
	return f.Severity == diag.Failed && f.Reason != ReasonHalted || f.Reason == ReasonJailed || f.Reason == ReasonTombstoned
}

// ruleIndex returns the index of a reason in Rules, or len(Rules) if it has no rule.
func ruleIndex(reason diag.Reason) int {
	if i := slices.IndexFunc(Rules, func(r Rule) bool { return r.Reason == reason }); i >= 0 {
		return i
	}
	return len(Rules)
}

// MostImportantFinding returns the finding whose reason comes first in Rules. The list must not be empty.
func MostImportantFinding(findings []diag.Finding) diag.Finding {
	return slices.MinFunc(findings, func(a, b diag.Finding) int { return ruleIndex(a.Reason) - ruleIndex(b.Reason) })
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
func (s FindingSubject) Finding(verdict Verdict) diag.Finding {
	var recommendation Recommendation
	if i := ruleIndex(verdict.Reason); i < len(Rules) {
		recommendation = Rules[i].Recommend(s)
	}
	if verdict.Reason == ReasonJailed && s.Pod != nil && !workload.IsReady(s.Pod) { // unjail would be refused
		pod := s.PodFinding(time.Now())
		recommendation = Recommendation{remedy.New("it can be unjailed once its pod is ready; %s", pod.Advice), pod.Command}
	}
	return verdict.finding(recommendation, s.name())
}

// PodFinding returns the finding for a failing node, based only on its pod.
func (s FindingSubject) PodFinding(now time.Time) diag.Finding {
	reason, message := PodProblem(s.Pod, now)
	return s.Finding(Verdict{Down, cmp.Or(reason, ReasonNotSigning), cmp.Or(message, podIsReady)})
}

// StakeFinding returns the finding for a validator outside the consensus set, based only on its staking status.
func (s FindingSubject) StakeFinding(status chain.Status) diag.Finding {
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
func (c *Census) Finding(vnet *v1alpha1.ValidatorNetwork, validator Validator) diag.Finding {
	return c.FindingSubject(vnet, validator).Finding(c.Health(validator))
}

// Findings returns the finding for each validator, by ordinal. If several chain nodes sign for a validator through one
// remote signer, the finding describes one that works, if there is any.
func (c *Census) Findings(vnet *v1alpha1.ValidatorNetwork) map[int]diag.Finding {
	all := make(map[int]diag.Finding, len(c.Validators))
	for _, validator := range c.Validators {
		all[validator.Ordinal] = c.Finding(vnet, c.WorkingNodeOf(validator))
	}
	return all
}

// ChainFinding returns the health of the chain, with advice. It does not determine the cause of a halt; use
// Collector.DiagnoseHalt for that.
func (c *Census) ChainFinding(vnet *v1alpha1.ValidatorNetwork) diag.Finding {
	if f, halted := UpgradeFinding(vnet, c.Height); halted {
		return f
	}
	if c.IsHalted() {
		return c.ChainHealth().finding(recommendHaltDiagnosis)
	}
	return c.ChainHealth().finding(Recommendation{})
}

// LostQuorumFinding returns the finding for a chain that has stopped at a height, and whose ready pods lack a quorum.
func LostQuorumFinding(height int64) diag.Finding {
	message := fmt.Sprintf("the chain is halted at height %d, and the ready pods lack a quorum", height)
	return Verdict{Down, ReasonHalted, message}.finding(recommendHaltDiagnosis)
}

var recommendHaltDiagnosis = Recommendation{remedy.Text("find the cause, and the command that restarts the chain"), remedy.Doctor()}

// UpgradeFinding returns the finding for a chain that has stopped at the height of an unfinished upgrade. This case
// needs its own check: the last commits still look healthy, and the halt may be too recent for Census.IsHalted.
func UpgradeFinding(vnet *v1alpha1.ValidatorNetwork, height int64) (_ diag.Finding, halted bool) {
	if len(vnet.Status.Upgrades) == 0 {
		return diag.Finding{}, false
	}
	upgrade := vnet.Status.Upgrades[0]
	message := fmt.Sprintf("the chain is halted at height %d for upgrade %q", upgrade.Height, upgrade.Name)
	recommendation := Recommendation{remedy.New("if the upgrade fails, %s", recommendHaltDiagnosis.Advice), recommendHaltDiagnosis.Command}
	halted = !upgrade.Applied && (height == upgrade.Height || height == upgrade.Height-1)
	return Verdict{Down, ReasonHalted, message}.finding(recommendation), halted
}
