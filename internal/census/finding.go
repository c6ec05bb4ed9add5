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

// Finding is the verdict on a node or on the chain, with its remedy. status, doctor, the board and reconcile
// render findings, and choose no advice of their own.
type Finding struct {
	// Node is the node's name; empty for the chain.
	Node string
	Verdict
	Fix
}

// Fix is what a user can do about a finding. The zero value means that nothing is to be done.
type Fix struct {
	Remedy remedy.Advice
	// Command completes the remedy, and may be empty.
	Command remedy.Command
}

// Next returns the remedy with its command.
func (f Fix) Next() remedy.Advice { return remedy.Join(": ", f.Remedy, f.Command.Advice()) }

// NeedsAttention reports whether a validator has stopped signing for a reason of its own.
func (v Verdict) NeedsAttention() bool {
	return v.State == Down && v.Reason != ReasonHalted || v.Reason == ReasonJailed || v.Reason == ReasonTombstoned
}

// ruleIndex returns the place of a reason in Rules; its length for a reason without a rule.
func ruleIndex(reason Reason) int {
	if i := slices.IndexFunc(Rules, func(r Rule) bool { return r.Reason == reason }); i >= 0 {
		return i
	}
	return len(Rules)
}

// Foremost returns the finding that explains most. There must be one.
func Foremost(all []Finding) Finding {
	return slices.MinFunc(all, func(a, b Finding) int { return ruleIndex(a.Reason) - ruleIndex(b.Reason) })
}

// Subject is the node of a finding.
type Subject struct {
	Network *v1alpha1.ValidatorNetwork
	Order   roster.Order
	Ordinal int
	Pod     *corev1.Pod // may be nil
	Halted  bool        // the chain

	entry v1alpha1.RosterEntry // only for ReasonKeyMismatch
}

// Finding adds the remedy to a verdict.
func (s Subject) Finding(v Verdict) Finding {
	f := Finding{Node: s.name(), Verdict: v}
	if i := ruleIndex(v.Reason); i < len(Rules) {
		f.Fix = Rules[i].Fix(s)
	}
	return f
}

// PodFinding is the finding for a node that does not work, as far as its pod shows. It needs no census.
func (s Subject) PodFinding(now time.Time) Finding {
	reason, message := PodProblem(s.Pod, now)
	return s.Finding(Verdict{Down, cmp.Or(reason, ReasonSilent), cmp.Or(message, podIsReady)})
}

// StakeFinding is the finding for a validator outside the consensus set. It needs no census.
func (s Subject) StakeFinding(status chain.Status) Finding {
	reason, message := standing(Validator{Record: chain.Record{Status: status}})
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

// Finding is the finding for one node.
func (c *Census) Finding(n *v1alpha1.ValidatorNetwork, v Validator) Finding {
	return c.Subject(n, v).Finding(c.Health(v))
}

// Findings returns the finding for each validator, by ordinal. Of several nodes, the one that serves the signer counts.
func (c *Census) Findings(n *v1alpha1.ValidatorNetwork) map[int]Finding {
	all := make(map[int]Finding, len(c.Validators))
	for _, v := range c.Validators {
		all[v.Ordinal] = c.Finding(n, c.Serving(v))
	}
	return all
}

// ChainFinding is the finding for the chain. Diagnose finds the cause of a halt, with further requests.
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

// UpgradeFinding is the finding for a chain that is at the height of a started upgrade. Its last commits still look
// healthy, and the halt may be too short for Halted.
func UpgradeFinding(n *v1alpha1.ValidatorNetwork, height int64) (_ Finding, halted bool) {
	if len(n.Status.Upgrades) == 0 {
		return Finding{}, false
	}
	u := n.Status.Upgrades[0]
	message := fmt.Sprintf("the chain is halted at height %d for upgrade %q", u.Height, u.Name)
	fix := Fix{remedy.New("if the upgrade fails, %s", diagnoseHalt.Remedy), diagnoseHalt.Command}
	return Finding{Verdict: Verdict{Down, ReasonHalted, message}, Fix: fix}, !u.Applied && (height == u.Height || height == u.Height-1)
}
