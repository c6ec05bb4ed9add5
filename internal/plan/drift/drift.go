// Package drift compares a network's desired state with its observed state, and selects at most
// one operation to repair the differences. It performs no I/O.
//
// Every difference is reported with its cause and the resulting action. A repair affects only
// validators in the roster, and stays within the network's limits and the caller's budget. A
// network in its desired state yields no differences. The package does not check that a repair
// is safe for consensus: the steps refuse unsafe changes.
package drift

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Kind of a difference.
type Kind string

// The kinds of differences.
const (
	Wish          Kind = "WishChanged"     // the desired count differs from that of the last operation
	Replicas      Kind = "ReplicasChanged" // the StatefulSet was scaled by another client
	OutOfBounds   Kind = "OutOfBounds"     // the StatefulSet has fewer or more pods than safety allows
	Unstaked      Kind = "NotStaked"       // runs, but has no stake
	Staked        Kind = "StakedButGone"   // has a stake, but is not wanted any more
	Jailed        Kind = "Jailed"
	Tombstoned    Kind = "Tombstoned"
	Waiting       Kind = "OutsideActiveSet" // staked, but the chain's maximum of validators is reached
	Silent        Kind = "Silent"           // in the consensus set and running, but doesn't sign
	PodMissing    Kind = "PodMissing"
	PodStuck      Kind = "PodStuck"         // can't start by itself
	Foreign       Kind = "ForeignValidator" // in the consensus set, but not of this deployment
	StateLost     Kind = "StateLost"        // the record lacks validators that are in consensus
	RunDied       Kind = "RunDied"          // an operation's run ended without reporting a result
	TemplateWaits Kind = "TemplateWaits"    // pods lack their StatefulSet's present template, and it is parked

	TransitionPending  Kind = "TransitionPending"  // a restart or key change is not proven, and no run continues it
	MixedRevisions     Kind = "MixedRevisions"     // a lost pod would be recreated from an earlier revision
	StrategyOverridden Kind = "StrategyOverridden" // a StatefulSet still has the OnDelete that a run has set
	RolloutUnpaused    Kind = "RolloutUnpaused"    // Kubernetes would deploy a template, although spec.drift.templates is set
	NodeLost           Kind = "NodeLost"           // the Kubernetes node of a validator's pod does not respond
	UpgradePending     Kind = "UpgradePending"     // the height of an entry of spec.upgrades is near
	UpgradeIncomplete  Kind = "UpgradeIncomplete"  // a node lacks the binary of a started upgrade, or would lose it
)

// Kinds lists every kind.
var Kinds = []Kind{
	Wish, Replicas, OutOfBounds, Unstaked, Staked, Jailed, Tombstoned, Waiting, Silent, PodMissing, PodStuck, Foreign, StateLost, RunDied, TemplateWaits,
	OrderChanged, OrderContradicted, Halted, TransitionPending, MixedRevisions, StrategyOverridden, UpgradePending, UpgradeIncomplete,
	Diverged, HaltHeightPending, NodeLost, TransactionPending, ClusterUnknown, ClusterChanged, RestartRefused, FollowerDown, RolloutUnpaused,
	KeyMismatch,
}

// Options of a comparison.
type Options struct {
	// Budget is the largest number of validators that one repair may change. A roll has none:
	// it restarts one after another.
	Budget int
	// Dead is how the run that holds the lock ended; empty if the lock is free.
	Dead string
	// Token is the highest one that the lock remembers.
	Token    int64
	Upgrades Upgrades
	Restarts Restarts
	Now      time.Time
	// Units are the workloads if no census could be taken; nil if they are unknown.
	Units *workload.Units
	// Watching is true for the watcher, which must back off between the runs of a repair.
	Watching bool
}

// finder makes one report.
type finder struct {
	n *v1alpha1.ValidatorNetwork
	c *census.Census
	o Options
	Report
	order  roster.Order
	wanted roster.Ordinals // the validators that Target comes to
	// heldBack are the members whose lost pods only a run creates.
	heldBack roster.Ordinals
	// up and down are the ordinals that a scale-up or a scale-down changes.
	up, down map[int]bool
	// needed is true when an operation is to run even if no validator changes.
	needed bool
	// stops are reasons why a scale-up can't succeed.
	stops []remedy.Advice
	// stalled is true when a transition waits for a user.
	stalled bool
	// inputs is the digest of the facts; nil until a repair needs it.
	inputs []byte
}

// Find compares the network with the facts. The caller has made sure that no run
// is in progress.
func Find(n *v1alpha1.ValidatorNetwork, c *census.Census, o Options) Report {
	f := &finder{n: n, c: c, o: o, order: c.Units.Order, up: map[int]bool{}, down: map[int]bool{}}
	f.Height, f.Interval, f.Power = c.Height, c.Interval, c.Power
	f.Faults = c.Faults(census.ProofBlocks(n))
	f.heldBack = plan.HeldBack(n, c.Units)
	f.target()
	f.chain()
	f.clusters()
	for i := range c.Validators {
		f.validator(&c.Validators[i])
	}
	if externalReported(n) {
		f.Others = len(c.Others)
	}
	for _, m := range c.Others[f.Others:] {
		f.add(Foreign, m.Address, fmt.Sprintf("has voting power %d of %d and is not managed by this network",
			m.Power, c.Power.Total), remedy.Text("none: external validator"))
	}
	f.record()
	f.transactions()
	accepted := f.accepted()
	f.decide()
	if accepted != nil && f.precedes(accepted) {
		f.Repair, f.Blocked = accepted, remedy.None
	}
	if f.Repair != nil && !f.Repair.Resume && f.stopping() {
		f.Repair, f.Blocked = nil, remedy.New("StatefulSet %s has no replica; to start it again, run %s", n.Spec.Workload.StatefulSet, remedy.Scale(f.Target))
	}
	// Last: a network with only these differences works as it should, and the first one is the reason.
	f.keys()
	f.followers()
	f.restarts()
	f.template()
	f.upgradeDue()
	f.schedule()
	if f.Repair != nil {
		f.Rollout.Other = "reconcile is starting the " + f.Repair.String()
	} else if o.Upgrades.Trying != "" {
		f.Rollout.Other = "image " + o.Upgrades.Trying + " is being tried"
	}
	return f.Report
}

func (f *finder) upgradeDue() {
	if u := f.o.Upgrades; u.Due {
		answer := remedy.Text("repair: deploy the upgrade when the nodes halt")
		if f.defers(f.resume(operation.Upgrade)) {
			answer = deferralNote
		}
		f.add(UpgradePending, u.Planned, "is due soon", answer)
	}
}

// externalNote keeps the code Foreign in the Drifted condition after external validators were
// reported, so that no release reports them again.
const externalNote = string(Foreign) + ": the consensus set also has external validators, which are ignored"

// legacyExternalNote is what releases without externalNote stored.
const legacyExternalNote = "others have validators in consensus, too"

// externalReported reports whether the Drifted condition has already reported external validators.
func externalReported(n *v1alpha1.ValidatorNetwork) bool {
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionDrifted)
	return c != nil && (strings.Contains(c.Message, string(Foreign)+": ") || strings.Contains(c.Message, legacyExternalNote))
}

func (f *finder) add(k Kind, subject, found string, answer remedy.Advice) {
	f.Differences = append(f.Differences, Difference{Kind: k, Subject: subject, Found: found, Answer: answer})
}

// report adds a difference that only a user can remove, with the remedy of its finding.
func (f *finder) report(k Kind, subject, found string, finding census.Finding) {
	f.Differences = append(f.Differences, Difference{k, subject, found, remedy.New("not repaired: %s", finding.Next()), finding.Next()})
}

// answer is what is done, by the policy.
func (f *finder) answer(does string) remedy.Advice {
	if f.n.Spec.Drift.Policy == v1alpha1.DriftReport {
		return remedy.Text("reported only (drift policy is report)")
	}
	return remedy.Text(does)
}

// record compares what is written down with the facts.
func (f *finder) record() {
	var lost []string
	for _, v := range f.c.Validators {
		if e := network.Entry(f.n, v.Ordinal); v.Member != nil && f.wanted.Has(v.Ordinal) && (e == nil || e.JoinedHeight == 0) {
			lost = append(lost, f.order.Name(v.Ordinal))
		}
	}
	// An adopted network has had neither a run nor a roster. This reconciliation records the roster.
	adopted := f.n.Spec.Drift.Policy == v1alpha1.DriftReport && f.o.Token == 0 && len(f.n.Status.Roster) == 0
	if len(lost) > 0 && !adopted {
		f.needed = true
		f.add(StateLost, f.n.Kind+" "+f.n.Name, "has no status for these members of the consensus set: "+strings.Join(lost, ", "),
			f.answer("repair: rebuild the status from the chain"))
	}
	if op := f.n.Status.LastOperation; resumes(op) || op != nil && op.Phase == v1alpha1.OperationRunning {
		f.died(op)
	}
}

// died reports an operation whose run ended without a result.
func (f *finder) died(op *v1alpha1.Operation) {
	what := plan.Title(op)
	found := fmt.Sprintf("%s by %s ended unexpectedly in step %s", what, op.User, op.Step)
	if f.o.Dead != "" {
		found += ": " + f.o.Dead + ", and still holds the lock"
	}
	f.needed = true
	answer := remedy.Text("repair: take over the lock and finish the operation")
	if !f.mayFinish(op) {
		answer = f.answer("")
	}
	f.add(RunDied, strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), found, answer)
}

// mayFinish reports whether the policy lets reconcile continue an operation whose run has died.
func (f *finder) mayFinish(op *v1alpha1.Operation) bool {
	return f.n.Spec.Drift.Policy != v1alpha1.DriftReport || op.Type == operation.Roll && f.n.Spec.Drift.Rolls()
}

// resumes reports whether an operation's run died, and its own kind is to finish it.
func resumes(op *v1alpha1.Operation) bool { return network.Died(op) && operation.Of(op.Type).Resumes }

// Resume reports the work that must continue although no census can be taken: at an upgrade's
// height the previous binary may not even start, and a restarted validator may be the only node.
// ok is false when there is none.
func Resume(n *v1alpha1.ValidatorNetwork, o Options) (r Report, ok bool) {
	f := &finder{n: n, o: o, Report: Report{Target: int(network.Target(n, network.Facts{}))}}
	if op := n.Status.LastOperation; resumes(op) && operation.Of(op.Type).WaitsForHeight && n.Spec.Drift.Policy != v1alpha1.DriftReport {
		f.died(op)
		f.Repair = rest(op)
	}
	f.Repair = cmp.Or(f.accepted(), f.Repair)
	if f.Repair == nil || !operation.Of(f.Repair.Operation).WaitsForHeight || o.Upgrades.Below { // the chain needs its pods to reach the height
		f.Repair = cmp.Or(f.scaledAway(), f.Repair)
	}
	f.upgradeDue()
	f.schedule()
	return f.Report, f.Repair != nil
}

// rest is the repair that finishes an operation whose run died.
func rest(op *v1alpha1.Operation) *Repair {
	return &Repair{Operation: op.Type, Wanted: int(op.Validators), Resume: true}
}

// decide picks the one operation: a validator to be staked comes before one that is
// to go, since more power makes the rest safer.
func (f *finder) decide() {
	if !f.needed && len(f.up) == 0 && len(f.down) == 0 {
		return
	}
	if why := f.awaitedCluster(); why != "" {
		f.Blocked = remedy.Text(why)
		return
	}
	if op := f.n.Status.LastOperation; resumes(op) && f.mayFinish(op) {
		// First: its plan is lost once another operation begins.
		f.Repair = rest(op)
		f.defers(f.Repair) // only for the record: the run of a dead holder is always taken over
		return
	}
	r := &Repair{Operation: operation.ScaleUp, Wanted: f.Target, Changes: len(f.up)}
	is := f.c.Running()
	if surplus := is > f.Target || is == f.Target && len(f.down) > 0 && len(f.up) == 0; surplus && !plan.Replacing(f.c, f.wanted) {
		r = &Repair{Operation: operation.ScaleDown, Wanted: f.Target, Changes: len(f.down)}
	}
	switch {
	case f.n.Spec.Drift.Policy == v1alpha1.DriftReport:
		f.Blocked = remedy.Text("the drift policy is report")
	case f.stopped(r):
		f.Blocked = remedy.Join("; ", f.stops...)
	case is > f.Target && network.PodsRestored(f.n, f.Target):
		f.Blocked = remedy.New("the chain halted when the surplus pods were last stopped: find the cause, then run %s", remedy.Scale(f.Target))
	case !f.needsUser(r).Empty():
		f.Blocked = f.needsUser(r)
	case f.onlyNeedsBlocks(r):
		f.Blocked = remedy.New("no transaction is sent to a halted chain: find the cause with %s", remedy.Doctor())
	case r.Changes > f.o.Budget:
		f.Blocked = remedy.New("%d validators would change, which exceeds the budget of %d: run %s to %d manually", r.Changes, f.o.Budget, r.Operation, r.Wanted)
	case f.defers(r):
		f.Blocked = deferralNote
	default:
		f.Repair = r
	}
}

// stopped reports whether a scale-up is not worth a run. One that cannot succeed may still resume a halted chain.
func (f *finder) stopped(r *Repair) bool {
	return operation.Of(r.Operation).OnlyStakes() && len(f.stops) > 0 && !plan.LacksPods(f.n, f.c, f.wanted)
}
