package census

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Finding is the health of a node or of the chain, with advice for the user. The status and doctor commands, the
// board and reconcile all display findings, so they give the same advice.
type Finding struct {
	// Node is the node's name; empty for the chain.
	Node string
	Verdict
	Fix
}

// Fix is what a user can do about a finding. The zero value means that nothing is to be done.
type Fix struct {
	Remedy remedy.Advice
	// Command is an optional command to run as part of Remedy.
	Command remedy.Command
}

// Next returns Remedy followed by Command.
func (f Fix) Next() remedy.Advice { return remedy.Join(": ", f.Remedy, f.Command.Advice()) }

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

// Foremost returns the finding whose reason comes first in Rules. The list must not be empty.
func Foremost(all []Finding) Finding {
	return slices.MinFunc(all, func(a, b Finding) int { return ruleIndex(a.Reason) - ruleIndex(b.Reason) })
}

// Subject is the node that a finding is about.
type Subject struct {
	Network *v1alpha1.ValidatorNetwork
	Order   roster.Order
	Ordinal int
	Pod     *corev1.Pod // may be nil
	Halted  bool        // whether the chain is halted

	entry v1alpha1.RosterEntry // only for ReasonKeyMismatch
}

// Finding combines a health verdict with the advice for its reason.
func (s Subject) Finding(v Verdict) Finding {
	f := Finding{Node: s.name(), Verdict: v}
	if i := ruleIndex(v.Reason); i < len(Rules) {
		f.Fix = Rules[i].Fix(s)
	}
	return f
}

// PodFinding returns the finding for a failing node, based only on its pod.
func (s Subject) PodFinding(now time.Time) Finding {
	reason, message := PodProblem(s.Pod, now)
	return s.Finding(Verdict{Down, cmp.Or(reason, ReasonSilent), cmp.Or(message, podIsReady)})
}

// StakeFinding returns the finding for a validator outside the consensus set, based only on its staking status.
func (s Subject) StakeFinding(status chain.Status) Finding {
	reason, message := whyInactive(Validator{Record: chain.Record{Status: status}})
	return s.Finding(Verdict{Inactive, reason, message})
}

func (s Subject) name() string { return s.Order.Name(s.Ordinal) }

func (s Subject) podName() string {
	if s.Pod != nil && s.Order.PodNameVaries(s.Ordinal) {
		return s.Pod.Name
	}
	return s.Order.Pod(s.Ordinal)
}

// kubectl returns a fix whose command is for the node's cluster.
func (s Subject) kubectl(purpose, args string) Fix {
	return Fix{remedy.Text(purpose), remedy.Kubectl("%s", args).InCluster(s.Order.Cluster(s.Ordinal))}
}

// Subject returns a node of the census as the subject of a finding.
func (c *Census) Subject(n *v1alpha1.ValidatorNetwork, v Validator) Subject {
	return Subject{Network: n, Order: c.Units.Order, Ordinal: v.Ordinal, Pod: v.Pod, Halted: c.Halted()}
}

// Finding returns the health of one node, with advice.
func (c *Census) Finding(n *v1alpha1.ValidatorNetwork, v Validator) Finding {
	return c.Subject(n, v).Finding(c.Health(v))
}

// Findings returns the finding for each validator, by ordinal. If several nodes share the validator's remote
// signer, a working node is preferred.
func (c *Census) Findings(n *v1alpha1.ValidatorNetwork) map[int]Finding {
	all := make(map[int]Finding, len(c.Validators))
	for _, v := range c.Validators {
		all[v.Ordinal] = c.Finding(n, c.Serving(v))
	}
	return all
}

// ChainFinding returns the health of the chain, with advice. It does not determine the cause of a halt; Diagnose
// does.
func (c *Census) ChainFinding(n *v1alpha1.ValidatorNetwork) Finding {
	if f, halted := UpgradeFinding(n, c.Height); halted {
		return f
	}
	f := Finding{Verdict: c.ChainHealth()}
	if f.State == Down {
		f.Fix = diagnoseHalt
	}
	return f
}

var diagnoseHalt = Fix{remedy.Text("find the cause, and the command that restarts the chain"), remedy.Doctor()}

// UpgradeFinding returns the finding for a chain that is at the height of a started upgrade. It needs its own
// check, because the last commits still look healthy, and Halted may not detect so short a halt.
func UpgradeFinding(n *v1alpha1.ValidatorNetwork, height int64) (_ Finding, halted bool) {
	if len(n.Status.Upgrades) == 0 {
		return Finding{}, false
	}
	u := n.Status.Upgrades[0]
	message := fmt.Sprintf("the chain is halted at height %d for upgrade %q", u.Height, u.Name)
	fix := Fix{remedy.New("if the upgrade fails, %s", diagnoseHalt.Remedy), diagnoseHalt.Command}
	return Finding{Verdict: Verdict{Down, ReasonHalted, message}, Fix: fix}, !u.Applied && (height == u.Height || height == u.Height-1)
}
