// Package drift compares a network's desired state with its observed state, and selects at most one operation to repair
// the differences. It performs no I/O. The observed state is a census: a snapshot of the network's pods and chain. The
// caller is the reconcile step, which then starts the repair.
//
// Every difference is reported with its cause and the resulting action. A repair affects only the validators that
// status.roster lists, and stays within the network's limits and Options.MaxChanges. A network in its desired state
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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// The kinds of differences.
const (
	DesiredCountChanged diag.Reason = v1alpha1.ReasonWishChanged      // the desired count differs from that of the last operation
	ReplicasChanged     diag.Reason = v1alpha1.ReasonReplicasChanged  // the StatefulSet was scaled by another client
	OutOfBounds         diag.Reason = v1alpha1.ReasonOutOfBounds      // the StatefulSet has fewer or more pods than spec.safety or the quorum allows
	NotStaked           diag.Reason = v1alpha1.ReasonNotStaked        // a desired validator runs, but has no stake
	StakedButNotDesired diag.Reason = v1alpha1.ReasonStakedButGone    // a validator has a stake, but is no longer desired
	Jailed              diag.Reason = v1alpha1.ReasonJailed           // the chain has jailed a desired validator
	Tombstoned          diag.Reason = v1alpha1.ReasonTombstoned       // a desired validator is banned permanently for double signing
	OutsideActiveSet    diag.Reason = v1alpha1.ReasonOutsideActiveSet // a validator is staked, but the chain's active set is full
	NotSigning          diag.Reason = v1alpha1.ReasonSilent           // a validator is in the consensus set and runs, but does not sign
	PodMissing          diag.Reason = v1alpha1.ReasonPodMissing       // a desired validator has no pod
	PodStuck            diag.Reason = v1alpha1.ReasonPodStuck         // a pod crashes, cannot start or does not terminate
	ExternalValidator   diag.Reason = v1alpha1.ReasonForeignValidator // the consensus set has a validator that this network does not manage
	StateLost           diag.Reason = v1alpha1.ReasonStateLost        // the status lacks validators that are in consensus
	RunDied             diag.Reason = v1alpha1.ReasonRunDied          // an operation's run ended without reporting a result
	TemplatePending     diag.Reason = v1alpha1.ReasonTemplateWaits    // pods lack their StatefulSet's current template, and its rollout is paused

	TransitionPending  diag.Reason = v1alpha1.ReasonTransitionPending  // a restart or key change is not verified, and no run continues it
	MixedRevisions     diag.Reason = v1alpha1.ReasonMixedRevisions     // a lost pod would be recreated from an earlier revision
	StrategyOverridden diag.Reason = v1alpha1.ReasonStrategyOverridden // a StatefulSet still has the OnDelete strategy that a run has set
	RolloutUnpaused    diag.Reason = v1alpha1.ReasonRolloutUnpaused    // Kubernetes would deploy a changed template itself
	NodeLost           diag.Reason = v1alpha1.ReasonNodeLost           // the Kubernetes node of a validator's pod does not respond
	UpgradePending     diag.Reason = v1alpha1.ReasonUpgradePending     // the height of an entry of spec.upgrades is near
	UpgradeIncomplete  diag.Reason = v1alpha1.ReasonUpgradeIncomplete  // a node lacks the binary of a started upgrade, or would lose it
)

// Kinds lists every kind.
var Kinds = []diag.Reason{
	DesiredCountChanged, ReplicasChanged, OutOfBounds, NotStaked, StakedButNotDesired, Jailed, Tombstoned, OutsideActiveSet, NotSigning,
	PodMissing, PodStuck, ExternalValidator, StateLost, RunDied, TemplatePending,
	OrderChanged, OrderContradicted, Halted, TransitionPending, MixedRevisions, StrategyOverridden, UpgradePending, UpgradeIncomplete,
	Diverged, HaltHeightPending, NodeLost, TransactionPending, ClusterUnknown, ClusterChanged, RestartRefused, FollowerDown, RolloutUnpaused,
	KeyMismatch,
}

// Options are the inputs of Find besides the network and its census.
type Options struct {
	// MaxChanges is the maximum number of validators that one repair may change. It does not apply to a roll (a
	// rolling restart), which restarts one validator at a time, nor to the missing pods of a chain that has lost its quorum.
	MaxChanges int
	// DeadRunCause is set if a run (a Workflow or Job) has died without releasing the network's lock, and describes how
	// that run ended. It is empty if the lock is free.
	DeadRunCause string
	// Token is the highest fencing token that the network's lock has issued. It is 0 if no operation has ever run.
	Token           int64
	Upgrades        Upgrades
	RestartFailures RestartFailures
	Now             time.Time
	// NodeStates are the pods and workloads, for use when the chain cannot be queried; nil if they are unknown.
	NodeStates *workload.NodeStates
	// IsContinuous is true if reconcile runs continuously instead of from a CronJob. Reconcile must then back off
	// between the runs of a repair.
	IsContinuous bool
}

// finder builds one Report.
type finder struct {
	vnet     *v1alpha1.ValidatorNetwork
	observed *census.Census // nil if the chain cannot be queried
	options  Options
	Report
	layout  roster.Layout
	desired roster.Ordinals // the validators that the network should have
	// blockedPods are the validators whose lost pods an OrderedReady StatefulSet does not recreate, because a pod with
	// a lower ordinal is not ready.
	blockedPods roster.Ordinals
	// toAdd and toRemove are the ordinals that a scale-up or a scale-down would change.
	toAdd, toRemove map[int]bool
	// repairNeeded is true if an operation must run even when toAdd and toRemove are empty.
	repairNeeded bool
	// scaleUpBlockers are reasons why a scale-up can't succeed.
	scaleUpBlockers []remedy.Advice
	// hasStalledTransition is true if a node's unfinished restart or key change needs a user.
	hasStalledTransition bool
	// inputsDigest caches the result of digestInputs.
	inputsDigest []byte
}

// Find compares the network's desired state with the census. The caller must ensure that no operation is running.
func Find(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, options Options) Report {
	f := &finder{vnet: vnet, observed: observed, options: options, layout: observed.NodeStates.Layout, toAdd: map[int]bool{}, toRemove: map[int]bool{}}
	f.Height, f.Interval, f.Power = observed.Height, observed.BlockInterval, observed.Power
	f.FaultTolerance = observed.TolerableFailures(census.RequiredSignedBlocks(vnet))
	f.blockedPods = plan.BlockedByStalledPod(vnet, observed.NodeStates)
	f.determineTarget()
	f.reportChain()
	f.reportClusters()
	for i := range observed.Validators {
		f.reportValidator(&observed.Validators[i])
	}
	// External validators count as drift only once. If they were already reported, the loop below skips all of them.
	if externalReported(vnet) {
		f.ExternalValidators = len(observed.UnmanagedValidators)
	}
	for _, member := range observed.UnmanagedValidators[f.ExternalValidators:] {
		f.add(ExternalValidator, member.Address, fmt.Sprintf("has voting power %d of %d and is not managed by this network",
			member.Power, observed.Power.Total), remedy.Text("none: external validator"))
	}
	f.compareStatus()
	f.reportTransactions()
	requested := f.reportRequestedWork()
	f.selectRepair()
	if requested != nil && f.runsBeforeScalingRepair(requested) {
		f.Repair, f.BlockedReason = requested, remedy.None
	}
	if f.Repair != nil && !f.Repair.IsResumption && f.isScaledToZero() {
		f.Repair, f.BlockedReason = nil, remedy.New("StatefulSet %s has no replica; to start it again, run %s",
			vnet.Spec.Workload.StatefulSet, remedy.Scale(f.TargetCount))
	}
	// The first difference in the report becomes the reason of the Drifted condition. The following differences are the
	// least serious, because the network still works with them, so they are added last.
	f.reportKeyMismatches()
	f.reportFollowers()
	f.reportRestartFailures()
	f.reportPendingTemplates()
	f.reportDueUpgrade()
	f.setRetrySchedule()
	if f.Repair != nil {
		f.Rollout.OtherWork = "reconcile is starting the " + f.Repair.String()
	} else if options.Upgrades.ImageUnderTest != "" {
		f.Rollout.OtherWork = "image " + options.Upgrades.ImageUnderTest + " is being tried"
	}
	return f.Report
}

func (f *finder) reportDueUpgrade() {
	if upgrades := f.options.Upgrades; upgrades.IsDue {
		action := remedy.Text("repair: deploy the upgrade when the nodes halt")
		if f.registerAndCheckDeferred(f.resumeRepair(operation.Upgrade)) {
			action = deferredAction
		}
		f.add(UpgradePending, upgrades.PlannedName, "is due soon", action)
	}
}

// externalNote stays in the message of the Drifted condition after external validators were reported once.
const externalNote = string(ExternalValidator) + ": the consensus set also has external validators, which are ignored"

// externalReported reports whether the Drifted condition has already reported external validators.
func externalReported(vnet *v1alpha1.ValidatorNetwork) bool {
	condition := meta.FindStatusCondition(vnet.Status.Conditions, v1alpha1.ConditionDrifted)
	return condition != nil && strings.Contains(condition.Message, string(ExternalValidator)+": ")
}

func (f *finder) add(kind diag.Reason, subject, observation string, action remedy.Advice) {
	f.addWithRepairAndAdvice(kind, subject, observation, action, remedy.None)
}

func (f *finder) addWithRepairAndAdvice(kind diag.Reason, subject, observation string, action, advice remedy.Advice) {
	f.Differences = append(f.Differences, diag.Finding{
		Check: diag.Conditions, Severity: diag.Failed, Reason: kind, Subjects: []string{subject}, Message: observation, Repair: action, Advice: advice,
	})
}

// addForUser adds a difference that only a user can fix, with the advice from a health finding.
func (f *finder) addForUser(kind diag.Reason, subject, observation string, finding diag.Finding) {
	f.addWithAdvice(kind, subject, observation, finding.FullAdvice())
}

// addWithAdvice adds a difference that only a user can fix.
func (f *finder) addWithAdvice(kind diag.Reason, subject, observation string, advice remedy.Advice) {
	f.addWithRepairAndAdvice(kind, subject, observation, remedy.New("not repaired: %s", advice), advice)
}

// actionByPolicy returns the action to report for a difference. It returns the given action, unless spec.drift.policy
// is "report", under which nothing is repaired.
func (f *finder) actionByPolicy(action string) remedy.Advice {
	if f.vnet.Spec.Drift.Policy == v1alpha1.DriftReport {
		return remedy.Text("reported only (drift policy is report)")
	}
	return remedy.Text(action)
}

// isNew reports whether no operation has ever run on the network.
func (f *finder) isNew() bool { return f.options.Token == 0 && f.vnet.Status.LastOperation == nil }

// compareStatus reports validators that are missing from the status, and an operation that ended without a result.
func (f *finder) compareStatus() {
	var unrecorded []string
	for _, validator := range f.observed.Validators {
		entry := network.RosterEntryOf(f.vnet, validator.Ordinal)
		if validator.SetEntry != nil &&
			f.desired.Has(validator.Ordinal) && (entry == nil || entry.JoinedHeight == 0) {
			unrecorded = append(unrecorded, f.layout.Name(validator.Ordinal))
		}
	}
	// This reconciliation records the validators of a new network. But if the spec has no count, a run must accept one.
	needsNoRun := f.vnet.Spec.Validators > 0 || f.vnet.Spec.Drift.Policy == v1alpha1.DriftReport
	if len(unrecorded) > 0 && !(f.isNew() && needsNoRun) {
		f.repairNeeded = true
		f.add(StateLost, f.vnet.Kind+" "+f.vnet.Name, "has no status for these members of the consensus set: "+strings.Join(unrecorded, ", "),
			f.actionByPolicy("repair: rebuild the status from the chain"))
	}
	if op := f.vnet.Status.LastOperation; needsResumption(op) || op != nil && op.Phase == v1alpha1.OperationRunning {
		f.reportDeadRun(op)
	}
}

// reportDeadRun reports an operation whose run ended without a result.
func (f *finder) reportDeadRun(op *v1alpha1.Operation) {
	headline := plan.Title(op)
	observation := fmt.Sprintf("%s by %s ended unexpectedly in step %s", headline, op.User, op.Step)
	if f.options.DeadRunCause != "" {
		observation += ": " + f.options.DeadRunCause + ", and still holds the lock"
	}
	f.repairNeeded = true
	action := remedy.Text("repair: take over the lock and finish the operation")
	if !f.mayFinish(op) {
		action = f.actionByPolicy("")
	}
	f.add(RunDied, strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), observation, action)
}

// mayFinish reports whether the policy lets reconcile continue an operation whose run has died.
func (f *finder) mayFinish(op *v1alpha1.Operation) bool {
	return f.vnet.Spec.Drift.Policy != v1alpha1.DriftReport || op.Type == operation.Roll && f.vnet.Spec.Drift.Rolls()
}

// needsResumption reports whether an operation's run has died, and an operation of the same type must finish it.
func needsResumption(op *v1alpha1.Operation) bool {
	return network.HasRunDied(op) && operation.Get(op.Type).IsResumable
}

// FindWithoutChain is the counterpart of Find for a chain that cannot be queried. It reports only the work that must
// continue nevertheless; ok is false if there is no such work.
//
// Waiting for the chain could take forever, because the unfinished work can be the reason why no node responds. For
// example, the previous binary fails to start at an upgrade height, or the only node is in the middle of a restart.
func FindWithoutChain(vnet *v1alpha1.ValidatorNetwork, options Options) (report Report, ok bool) {
	f := &finder{vnet: vnet, options: options, Report: Report{TargetCount: int(network.TargetCount(vnet, network.CountInputs{}))}}
	if op := vnet.Status.LastOperation; needsResumption(op) && operation.Get(op.Type).WaitsForHeight && vnet.Spec.Drift.Policy != v1alpha1.DriftReport {
		f.reportDeadRun(op)
		f.Repair = repairToFinish(op)
	}
	f.Repair = cmp.Or(f.reportRequestedWork(), f.Repair)
	// Restore missing pods first, unless an upgrade is due at a height that the nodes have reached.
	if f.Repair == nil || !operation.Get(f.Repair.Operation).WaitsForHeight || options.Upgrades.NodesBelowHeight {
		f.Repair = cmp.Or(f.repairExcessiveScaleDown(), f.Repair)
	}
	f.reportDueUpgrade()
	f.setRetrySchedule()
	return f.Report, f.Repair != nil
}

// repairToFinish is the repair that finishes an operation whose run died.
func repairToFinish(op *v1alpha1.Operation) *Repair {
	return &Repair{Operation: op.Type, DesiredCount: int(op.Validators), IsResumption: true}
}

// scalingRepair returns the scale-up or scale-down that leads to the desired validators. Staking comes before unstaking,
// because more voting power makes the later changes safer.
func (f *finder) scalingRepair() *Repair {
	running := f.observed.CurrentValidatorCount()
	onlyRemovals := len(f.toRemove) > 0 && len(f.toAdd) == 0
	surplus := running > f.TargetCount || running == f.TargetCount && onlyRemovals
	if surplus && !plan.HasUnstakedReplacement(f.observed, f.desired) {
		return &Repair{Operation: operation.ScaleDown, DesiredCount: f.TargetCount, Changes: len(f.toRemove)}
	}
	return &Repair{Operation: operation.ScaleUp, DesiredCount: f.TargetCount, Changes: len(f.toAdd)}
}

// selectRepair selects the repair, or the reason why there is none.
func (f *finder) selectRepair() {
	if !f.repairNeeded && len(f.toAdd) == 0 && len(f.toRemove) == 0 {
		return
	}
	if reason := f.clusterWaitReason(); reason != "" {
		f.BlockedReason = remedy.Text(reason)
		return
	}
	if reason := f.stoppedOnPurpose(); !reason.IsEmpty() {
		f.BlockedReason = reason
		return
	}
	if op := f.vnet.Status.LastOperation; needsResumption(op) && f.mayFinish(op) {
		// Finish this operation first, because the next operation would overwrite its plan.
		f.Repair = repairToFinish(op)
		f.registerAndCheckDeferred(f.Repair) // called only to record the repair as needed; a dead run is always taken over
		return
	}
	repair, running := f.scalingRepair(), f.observed.CurrentValidatorCount()
	switch {
	case f.vnet.Spec.Drift.Policy == v1alpha1.DriftReport:
		f.BlockedReason = remedy.Text("the drift policy is report")
	case f.scaleUpBlocked(repair):
		f.BlockedReason = remedy.Join("; ", f.scaleUpBlockers...)
	case running > f.TargetCount && network.WerePodsRestored(f.vnet, f.TargetCount):
		f.BlockedReason = remedy.New("the chain halted when the surplus pods were last stopped: find the cause, then run %s",
			remedy.Scale(f.TargetCount))
	case repair.Operation == operation.ScaleDown && !f.removalRefusal(f.desired).IsEmpty():
		f.BlockedReason = f.removalRefusal(f.desired)
		f.StallAdvice = f.BlockedReason
	case !f.userActionNeeded(repair).IsEmpty():
		f.BlockedReason = f.userActionNeeded(repair)
	case f.blockedByHalt(repair):
		f.BlockedReason = remedy.New("no transaction is sent to a halted chain: find the cause with %s", remedy.Doctor())
	case f.exceedsBudget(repair.Changes, f.podsForQuorum(repair)):
		f.BlockedReason = remedy.New("%d validators would change, which exceeds the budget of %d: run %s to %d manually",
			repair.Changes, f.options.MaxChanges, repair.Operation, repair.DesiredCount)
	case f.registerAndCheckDeferred(repair):
		f.BlockedReason = deferredAction
	default:
		f.Repair = repair
	}
}

// scaleUpBlocked reports whether repair is a scale-up that cannot succeed. It is false if the scale-up would start pods
// that a halted chain needs.
func (f *finder) scaleUpBlocked(repair *Repair) bool {
	return operation.Get(repair.Operation).OnlyStakes() && len(f.scaleUpBlockers) > 0 && !plan.IsHaltedWithMissingPods(f.vnet, f.observed, f.desired)
}
