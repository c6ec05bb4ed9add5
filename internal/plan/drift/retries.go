package drift

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file keeps work that fails again and again from blocking its own remedy.

// retryPause is how long the lock stays free for a user.
const retryPause = 10 * time.Minute

// retryNote is the answer during that pause.
var retryNote = remedy.New("deferred for up to 10 minutes, because two runs have failed: find the cause with %s", remedy.Doctor())

// precedes reports whether accepted work comes before the repair of the members. A halted chain may need
// its pods back before anything can be proven. Work that was refused takes turns with that repair, which
// may restore the margin that it lacks.
func (f *finder) precedes(accepted *Repair) bool {
	return f.Repair == nil || operation.Of(accepted.Operation).WaitsForHeight || !f.halted() && !f.lastFailed(accepted.Operation, fault.Refused)
}

// lastFailed reports whether the last operation is of a type, and has failed with a code.
func (f *finder) lastFailed(name string, code fault.Code) bool {
	op, stalled := f.n.Status.LastOperation, meta.FindStatusCondition(f.n.Status.Conditions, v1alpha1.ConditionStalled)
	return op != nil && op.Type == name && op.Phase == v1alpha1.OperationFailed && stalled != nil && stalled.Reason == code.String()
}

// failures returns the latest runs of an operation, as far as they have failed. On a halted chain, the failures of
// another operation do not interrupt them, or two repairs would take turns without a pause.
func (f *finder) failures(name string) (ops []v1alpha1.Operation) {
	for _, op := range network.Operations(f.n) {
		if op.Phase != v1alpha1.OperationFailed || op.Type != name && !f.halted() {
			break
		}
		if op.Type == name {
			ops = append(ops, op)
		}
	}
	return ops
}

// keepsTimingOut reports whether the last two runs of an operation have failed, the last one recently
// by a timeout, and no pod has become ready since. After another operation, the exit code is unknown, and any
// failure counts. On a chain that is still halted, that run's own pods do not count.
func (f *finder) keepsTimingOut(name string) bool {
	ops := f.failures(name)
	if len(ops) < 2 || ops[0].FinishedAt == nil || network.Operations(f.n)[0].Type == name && !f.lastFailed(name, fault.TimedOut) {
		return false
	}
	ended := ops[0].FinishedAt.Time
	recovered := func(v census.Validator) bool {
		if !workload.Ready(v.Pod) || !workload.Readiness(v.Pod).LastTransitionTime.After(ended) {
			return false
		}
		created := &v.Pod.CreationTimestamp
		own := ops[0].StartedAt.Before(created) && !ops[0].FinishedAt.Before(created)
		return !own || !f.c.Halted() || control.Disabled("own-pods-are-no-recovery")
	}
	return f.o.Now.Sub(ended) < retryPause && (f.c == nil || !slices.ContainsFunc(f.c.Nodes(), recovered))
}

// defersMembers reports whether a repair of the members pauses. Missing pods are always started.
func (f *finder) defersMembers(r *Repair) bool {
	return f.keepsTimingOut(r.Operation) && int(f.failures(r.Operation)[0].Validators) == r.Wanted && len(plan.MissingPods(f.n, f.c.Units, f.wanted)) == 0
}

// defersTransition reports whether a transition pauses. It does not while it may end a halt, or while
// its validator may be missing blocks that a run could save.
func (f *finder) defersTransition(ordinal int, t *v1alpha1.Transition) bool {
	switch {
	case t.Pause, t.Kind == v1alpha1.TransitionRecover, !f.keepsTimingOut(transition.Of(t).Finisher):
		return false
	case transition.Of(t).Returns && !f.hasRevision(ordinal, t.ToRevision):
		return false
	case f.c == nil: // the chain may continue without a sole validator, whose node a run can still bring back
		return len(f.n.Status.Roster) > 1 || transition.Of(t).ChangesKey
	case f.c.Halted():
		return true
	}
	v := f.c.Get(ordinal)
	return f.failedAlike(transition.Of(t).Finisher) && v != nil && v.Pod != nil && f.losesNothing(*v, t)
}

// losesNothing reports whether a validator still signs from its previous pod, or could not sign after any run.
func (f *finder) losesNothing(v census.Validator, t *v1alpha1.Transition) bool {
	beyondHelp := (v.Member == nil || v.Divergence != "") && transition.Of(t).Returns
	return string(v.Pod.UID) == t.Pod && plan.Available(f.c, v) || beyondHelp && !control.Disabled("futile-rollback")
}

// hasRevision reports whether a validator is known to have a pod of a revision.
func (f *finder) hasRevision(ordinal int, revision string) bool {
	units := f.o.Units
	if f.c != nil {
		units = f.c.Units
	}
	return units != nil && units.Each[ordinal].Pod != nil && units.Each[ordinal].Revision == revision
}

// defersUpgrade reports whether the wait for an upgrade pauses, because the chain has halted below its height.
func (f *finder) defersUpgrade() bool {
	if started := f.n.Status.Upgrades; len(started) > 0 && !started[0].Applied && !f.defersCompletion() { // a run must conclude that one
		return false
	}
	return (f.halted() && f.c.Height < f.o.Upgrades.Height || f.o.Upgrades.Below) && f.keepsTimingOut(operation.Upgrade)
}

// defersCompletion reports whether the completion of a started upgrade pauses: it has failed twice in the
// same way on a halted chain, and the user has not given it another image.
func (f *finder) defersCompletion() bool {
	if !f.o.Upgrades.Actionable || !f.halted() || !f.keepsTimingOut(operation.Upgrade) || len(f.n.Status.Upgrades) == 0 {
		return false
	}
	if f.n.Spec.Clusters != nil { // a member that responds again may have the nodes that end the halt
		return false
	}
	record := f.n.Status.Upgrades[0]
	entry := network.UpgradeEntry(f.n, record.Name)
	return f.failedAlike(operation.Upgrade) && (entry == nil || entry.Image == record.Image) && !control.Disabled("upgrade-that-keeps-failing")
}

// failedAlike reports whether the two failures that keepsTimingOut has found have the same reason.
func (f *finder) failedAlike(name string) bool {
	ops := f.failures(name)
	return network.FailedAlike(ops[0], ops[1])
}
