// Package drift compares a network's desired state with its observed state, and selects at most one operation to
// repair the differences. It performs no I/O. The observed state is a census: a snapshot of the network's pods and
// chain.
//
// Every difference is reported with its cause and the resulting action. A repair affects only validators in
// status.roster, and stays within the network's limits and the caller's budget. A network in its desired state
// yields no differences. The package does not check that a repair is safe for consensus: the workflow steps refuse
// unsafe changes.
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

// Kind classifies a difference.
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
	StateLost     Kind = "StateLost"        // the status lacks validators that are in consensus
	RunDied       Kind = "RunDied"          // an operation's run ended without reporting a result
	TemplateWaits Kind = "TemplateWaits"    // pods lack their StatefulSet's current template, and its rollout is paused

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

// Options are the inputs of Find besides the network and its census.
type Options struct {
	// Budget is the maximum number of validators that one repair may change. It does not apply to a roll (a
	// rolling restart), which restarts one validator at a time.
	Budget int
	// Dead describes how the run that still holds the lock ended; empty if the lock is free.
	Dead string
	// Token is the highest fencing token that the lock has issued.
	Token    int64
	Upgrades Upgrades
	Restarts Restarts
	Now      time.Time
	// Units are the workloads if no census could be taken; nil if they are unknown.
	Units *workload.Units
	// Watching is true in the watcher, which reconciles continuously and must back off between the runs of a
	// repair.
	Watching bool
}

// finder builds one Report.
type finder struct {
	n *v1alpha1.ValidatorNetwork
	c *census.Census
	o Options
	Report
	order  roster.Order
	wanted roster.Ordinals // the Target validators that the network should have
	// heldBack are the validators whose lost pods the StatefulSet controller will not recreate; see plan.HeldBack.
	heldBack roster.Ordinals
	// up and down are the ordinals that a scale-up or a scale-down changes.
	up, down map[int]bool
	// needed is true when an operation is to run even if no validator changes.
	needed bool
	// scaleUpBlockers are reasons why a scale-up can't succeed.
	scaleUpBlockers []remedy.Advice
	// stalled is true if a node's unfinished restart or key change needs a user.
	stalled bool
	// inputs caches the result of digestFacts.
	inputs []byte
}

// Find compares the network's desired state with the census. The caller must ensure that no operation is running.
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
	f.compareStatus()
	f.transactions()
	accepted := f.accepted()
	f.decide()
	if accepted != nil && f.precedes(accepted) {
		f.Repair, f.Blocked = accepted, remedy.None
	}
	if f.Repair != nil && !f.Repair.Resume && f.stopping() {
		f.Repair, f.Blocked = nil, remedy.New("StatefulSet %s has no replica; to start it again, run %s",
			n.Spec.Workload.StatefulSet, remedy.Scale(f.Target))
	}
	// These checks come last, because the first difference becomes the condition's reason. A network with only
	// these differences still works.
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

// report adds a difference that only a user can fix, with the advice from a health finding.
func (f *finder) report(k Kind, subject, found string, finding census.Finding) {
	f.Differences = append(f.Differences, Difference{k, subject, found, remedy.New("not repaired: %s", finding.Next()), finding.Next()})
}

// actionByPolicy returns the action to report: does, unless the drift policy only reports differences.
func (f *finder) actionByPolicy(does string) remedy.Advice {
	if f.n.Spec.Drift.Policy == v1alpha1.DriftReport {
		return remedy.Text("reported only (drift policy is report)")
	}
	return remedy.Text(does)
}

// compareStatus reports validators that are missing from the status, and an operation that ended without a result.
func (f *finder) compareStatus() {
	var lost []string
	for _, v := range f.c.Validators {
		e := network.Entry(f.n, v.Ordinal)
		if v.Member != nil &&
			f.wanted.Has(v.Ordinal) && (e == nil || e.JoinedHeight == 0) {
			lost = append(lost, f.order.Name(v.Ordinal))
		}
	}
	// An adopted network has had neither a run nor a roster. This reconciliation records the roster.
	adopted := f.n.Spec.Drift.Policy == v1alpha1.DriftReport && f.o.Token == 0 && len(f.n.Status.Roster) == 0
	if len(lost) > 0 && !adopted {
		f.needed = true
		f.add(StateLost, f.n.Kind+" "+f.n.Name, "has no status for these members of the consensus set: "+strings.Join(lost, ", "),
			f.actionByPolicy("repair: rebuild the status from the chain"))
	}
	if op := f.n.Status.LastOperation; resumes(op) || op != nil && op.Phase == v1alpha1.OperationRunning {
		f.reportDeadRun(op)
	}
}

// reportDeadRun reports an operation whose run ended without a result.
func (f *finder) reportDeadRun(op *v1alpha1.Operation) {
	what := plan.Title(op)
	found := fmt.Sprintf("%s by %s ended unexpectedly in step %s", what, op.User, op.Step)
	if f.o.Dead != "" {
		found += ": " + f.o.Dead + ", and still holds the lock"
	}
	f.needed = true
	answer := remedy.Text("repair: take over the lock and finish the operation")
	if !f.mayFinish(op) {
		answer = f.actionByPolicy("")
	}
	f.add(RunDied, strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), found, answer)
}

// mayFinish reports whether the policy lets reconcile continue an operation whose run has died.
func (f *finder) mayFinish(op *v1alpha1.Operation) bool {
	return f.n.Spec.Drift.Policy != v1alpha1.DriftReport || op.Type == operation.Roll && f.n.Spec.Drift.Rolls()
}

// resumes reports whether an operation's run has died, and an operation of the same type must finish it.
func resumes(op *v1alpha1.Operation) bool { return network.Died(op) && operation.Of(op.Type).Resumes }

// Resume reports the work that must continue when the chain cannot be queried; ok is false if there is none. At an
// upgrade height the previous binary may not start, and a restarted validator may be the only node.
func Resume(n *v1alpha1.ValidatorNetwork, o Options) (r Report, ok bool) {
	f := &finder{n: n, o: o, Report: Report{Target: int(network.Target(n, network.Facts{}))}}
	if op := n.Status.LastOperation; resumes(op) && operation.Of(op.Type).WaitsForHeight && n.Spec.Drift.Policy != v1alpha1.DriftReport {
		f.reportDeadRun(op)
		f.Repair = finishRepair(op)
	}
	f.Repair = cmp.Or(f.accepted(), f.Repair)
	if f.Repair == nil || !operation.Of(f.Repair.Operation).WaitsForHeight || o.Upgrades.Below { // the chain needs its pods to reach the height
		f.Repair = cmp.Or(f.scaledAway(), f.Repair)
	}
	f.upgradeDue()
	f.schedule()
	return f.Report, f.Repair != nil
}

// finishRepair is the repair that finishes an operation whose run died.
func finishRepair(op *v1alpha1.Operation) *Repair {
	return &Repair{Operation: op.Type, Wanted: int(op.Validators), Resume: true}
}

// decide selects the repair. Staking comes before unstaking, because more voting power makes the later changes
// safer.
func (f *finder) decide() {
	if !f.needed && len(f.up) == 0 && len(f.down) == 0 {
		return
	}
	if why := f.awaitedCluster(); why != "" {
		f.Blocked = remedy.Text(why)
		return
	}
	if op := f.n.Status.LastOperation; resumes(op) && f.mayFinish(op) {
		// Finish this operation first, because the next operation would overwrite its plan.
		f.Repair = finishRepair(op)
		f.defers(f.Repair) // only to list it as needed: a dead run is always taken over
		return
	}
	r := &Repair{Operation: operation.ScaleUp, Wanted: f.Target, Changes: len(f.up)}
	running := f.c.Running()
	onlyRemovals := len(f.down) > 0 && len(f.up) == 0
	surplus := running > f.Target || running == f.Target && onlyRemovals
	if surplus && !plan.Replacing(f.c, f.wanted) {
		r = &Repair{Operation: operation.ScaleDown, Wanted: f.Target, Changes: len(f.down)}
	}
	switch {
	case f.n.Spec.Drift.Policy == v1alpha1.DriftReport:
		f.Blocked = remedy.Text("the drift policy is report")
	case f.scaleUpBlocked(r):
		f.Blocked = remedy.Join("; ", f.scaleUpBlockers...)
	case running > f.Target && network.PodsRestored(f.n, f.Target):
		f.Blocked = remedy.New("the chain halted when the surplus pods were last stopped: find the cause, then run %s",
			remedy.Scale(f.Target))
	case !f.needsUser(r).Empty():
		f.Blocked = f.needsUser(r)
	case f.blockedByHalt(r):
		f.Blocked = remedy.New("no transaction is sent to a halted chain: find the cause with %s", remedy.Doctor())
	case r.Changes > f.o.Budget:
		f.Blocked = remedy.New("%d validators would change, which exceeds the budget of %d: run %s to %d manually",
			r.Changes, f.o.Budget, r.Operation, r.Wanted)
	case f.defers(r):
		f.Blocked = deferralNote
	default:
		f.Repair = r
	}
}

// scaleUpBlocked reports whether r is a scale-up that cannot succeed. It is false if the scale-up would start pods
// that a halted chain needs.
func (f *finder) scaleUpBlocked(r *Repair) bool {
	return operation.Of(r.Operation).OnlyStakes() && len(f.scaleUpBlockers) > 0 && !plan.LacksPods(f.n, f.c, f.wanted)
}
