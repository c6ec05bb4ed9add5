package network

import (
	"slices"
	"sort"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// maxHistory is how many ended operations are kept; the CRD allows 20.
const maxHistory = 20

// maxMessage is the CRD's limit for an operation's message, in bytes.
const maxMessage = 1024

// Begin records op as the running operation. If another run has left an operation running, Begin moves it to
// the history as failed, because that run can no longer end it.
func Begin(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation, now time.Time) {
	begin(n, op, true, now)
}

// BeginAnew is like Begin, but never treats op as a retry, even if the same process ran the last operation.
func BeginAnew(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation, now time.Time) {
	begin(n, op, false, now)
}

func begin(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation, mayRetry bool, now time.Time) {
	op.Retries = earlierAttempts(n, op)
	if last := n.Status.LastOperation; last != nil {
		// A process that runs several operations in sequence uses the same run UID for all of them.
		sameOperation := last.Token == op.Token || mayRetry && last.Phase != v1alpha1.OperationSucceeded
		if last.Run.UID == op.Run.UID && sameOperation {
			op.StartedAt, op.Plan = last.StartedAt, last.Plan
		} else {
			// Inherit the plan of an unfinished operation of the same type. Only the plan shows which
			// validators were restarted, which key was given up, or at which height an upgrade took place. A
			// run that reconcile starts without a request of its own continues only a run that died.
			continues := op.Plan != "" || !operation.Of(op.Type).Resumes || Died(last)
			unfinished := last.Type == op.Type && last.Phase != v1alpha1.OperationSucceeded
			if operation.Of(op.Type).Restarts && unfinished && continues {
				op.Plan = last.Plan
			}
			archive(n, now, diedMessage(last.Step).String())
		}
	}
	if op.StartedAt == nil {
		t := metav1.NewTime(now)
		op.StartedAt = &t
	}
	op.Phase, op.FinishedAt = v1alpha1.OperationRunning, nil
	n.Status.LastOperation = &op
	n.Status.ObservedGeneration = n.Generation
	condition(n, v1alpha1.ConditionReconciling, true, v1alpha1.ReasonOperation, op.Type+" is running")
	condition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonOperation, op.Type+" is running")
}

// ReasonRunDied is the code that starts the message of an operation whose run reported no result.
// It is not a field of its own: an older CRD would prune the field, and an older binary would
// leave it in place for the next operation.
const ReasonRunDied = v1alpha1.ReasonRunDied

// legacyDiedPrefix is what releases without ReasonRunDied stored.
const legacyDiedPrefix = "the run ended without a word in step "

func diedMessage(step string) remedy.Advice {
	return remedy.New("%s: the run ended unexpectedly in step %s; %s", ReasonRunDied, step, remedy.CommandAgain)
}

// Abandon records that a run has ended although no step reported a result. It returns false when
// the operation belongs to another run or has already ended.
func Abandon(n *v1alpha1.ValidatorNetwork, uid string, now time.Time) bool {
	op := n.Status.LastOperation
	return op != nil && op.Phase == v1alpha1.OperationRunning && Fail(n, uid, "", fault.Unexpected.String(), diedMessage(op.Step), now)
}

// Died reports whether an operation's run ended without reporting a result. The caller must have
// verified that no run is in progress.
func Died(op *v1alpha1.Operation) bool {
	if op == nil {
		return false
	}
	abandoned := strings.HasPrefix(op.Message, ReasonRunDied+": ") || strings.HasPrefix(op.Message, legacyDiedPrefix) ||
		strings.HasPrefix(op.Message, v1alpha1.ReasonClusterUnknown+": ")
	return op.Phase == v1alpha1.OperationRunning || op.Phase == v1alpha1.OperationFailed && abandoned
}

// Postponed marks the message of a run that could not finish an interrupted operation without a member
// cluster. The operation still counts as Died, so reconcile continues it when the cluster responds.
func Postponed(message remedy.Advice) remedy.Advice {
	return remedy.New("%s: %s", v1alpha1.ReasonClusterUnknown, message)
}

// archive moves the last operation to the history.
func archive(n *v1alpha1.ValidatorNetwork, now time.Time, ending string) {
	last := *n.Status.LastOperation
	last.Plan = ""
	if last.Phase == v1alpha1.OperationRunning {
		t := metav1.NewTime(now)
		last.Phase, last.FinishedAt, last.Message = v1alpha1.OperationFailed, &t, ending
	}
	n.Status.History = bounded(slices.Insert(n.Status.History, 0, last))
}

// bounded truncates a history to maxHistory. Reconcile can repeat a refused plan indefinitely, but bases its
// decisions on the runs that changed something. So repeated refusals in the older half are dropped before the
// oldest entry.
func bounded(history []v1alpha1.Operation) []v1alpha1.Operation {
	for i := len(history) - 1; i >= maxHistory/2 && len(history) > maxHistory; i-- {
		if repeatsRefusal(history[i-1], history[i]) {
			history = slices.Delete(history, i, i+1)
		}
	}
	return history[:min(len(history), maxHistory)]
}

// repeatsRefusal reports whether two runs have made the same request, and the plan has refused both.
func repeatsRefusal(a, b v1alpha1.Operation) bool {
	refused := func(op v1alpha1.Operation) bool {
		f := failureOf(op)
		return op.Step == "plan" && f != nil && f.Reason == fault.Refused.String()
	}
	sameRequest := a.Type == b.Type && a.Validators == b.Validators && a.User == b.User
	return refused(a) && refused(b) && sameRequest
}

// Reach records the run's current step. It returns false if the step is already recorded, or if the operation
// belongs to another run.
func Reach(n *v1alpha1.ValidatorNetwork, uid, step string) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != uid {
		return false
	}
	if op.Step == step && op.Phase == v1alpha1.OperationRunning {
		return false
	}
	op.Step, op.Phase, op.FinishedAt, op.Failure = step, v1alpha1.OperationRunning, nil, nil
	return true
}

// Planned records the plan of the run's operation. It returns false if the plan is already recorded, or if the
// operation belongs to another run.
func Planned(n *v1alpha1.ValidatorNetwork, uid, text string) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != uid || op.Plan == text {
		return false
	}
	op.Plan = text
	return true
}

// NotePodsRestored records that the run has started the pods again that it had stopped. It returns
// false when the operation belongs to another run.
func NotePodsRestored(n *v1alpha1.ValidatorNetwork, uid string) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != uid {
		return false
	}
	op.PodsRestored = true
	return true
}

// PodsRestored reports whether the last attempt to reach a count had to restore the pods that it
// had stopped. Operations that only restart validators do not count as an attempt.
func PodsRestored(n *v1alpha1.ValidatorNetwork, count int) bool {
	for _, op := range Operations(n) {
		if !operation.Of(op.Type).Restarts {
			return op.PodsRestored && op.Phase == v1alpha1.OperationFailed && int(op.Validators) == count
		}
	}
	return false
}

// Fail records that the run's operation failed in step. It returns false when
// the operation isn't this run's or has ended.
func Fail(n *v1alpha1.ValidatorNetwork, uid, step, reason string, message remedy.Advice, now time.Time) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != uid || op.Phase == v1alpha1.OperationSucceeded {
		return false
	}
	end(op, v1alpha1.OperationFailed, step, message.String(), now)
	op.Failure = &v1alpha1.Failure{Token: op.Token, Reason: reason}
	acknowledge(n, Facts{})
	condition(n, v1alpha1.ConditionReconciling, false, reason, op.Message)
	advise(n, v1alpha1.ConditionStalled, true, reason, message)
	return true
}

// Succeed records that the run's operation reached its goal.
func Succeed(n *v1alpha1.ValidatorNetwork, uid, step, message string, now time.Time) {
	if op := n.Status.LastOperation; op != nil && op.Run.UID == uid {
		end(op, v1alpha1.OperationSucceeded, step, message, now)
	}
	condition(n, v1alpha1.ConditionReconciling, false, v1alpha1.ReasonSucceeded, message)
	if !stallForTransitions(n) {
		condition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonSucceeded, message)
	}
}

// stallForTransitions sets the Stalled condition if a transition (a node restart in progress) needs a user's
// action, and reports whether one does.
func stallForTransitions(n *v1alpha1.ValidatorNetwork) bool {
	why := stalledTransitions(n)
	if why != "" {
		condition(n, v1alpha1.ConditionStalled, true, v1alpha1.ReasonTransitionStalled, why)
	}
	return why != ""
}

// clip shortens a message to the CRD's limit.
func clip(message string) string { return fault.Shorten(message, maxMessage) }

func end(op *v1alpha1.Operation, p v1alpha1.OperationPhase, step, message string, now time.Time) {
	t := metav1.NewTime(now)
	op.Phase, op.FinishedAt, op.Message, op.Failure = p, &t, clip(message), nil
	if step != "" {
		op.Step = step
	}
}

// SetDrifted sets the Drifted condition, and reports whether any condition has changed. Without drift it also
// clears Stalled, regardless of how the last operation ended.
func SetDrifted(n *v1alpha1.ValidatorNetwork, drifted bool, reason string, report remedy.Advice) bool {
	message := clip(report.String())
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionDrifted)
	if drifted {
		stalls := !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled) && stallForTransitions(n)
		isDrifted := c != nil && c.Status == metav1.ConditionTrue
		if isDrifted && c.Reason == reason && c.Message == message {
			return stalls
		}
		advise(n, v1alpha1.ConditionDrifted, true, reason, report)
		return true
	}
	was := c != nil && c.Status == metav1.ConditionTrue
	stalled := meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
	if was {
		condition(n, v1alpha1.ConditionDrifted, false, reason, message)
	}
	if stalled {
		condition(n, v1alpha1.ConditionStalled, false, reason, message)
	}
	return was || stalled
}

func condition(n *v1alpha1.ValidatorNetwork, t string, on bool, reason, message string) {
	s := metav1.ConditionFalse
	if on {
		s = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&n.Status.Conditions, metav1.Condition{
		Type: t, Status: s, Reason: reason, Message: message, ObservedGeneration: n.Generation,
	})
}

func validatorOf(n *v1alpha1.ValidatorNetwork, ordinal int) int {
	if roster.IsFurther(ordinal) {
		return roster.OrderOf(n).ValidatorOf(ordinal)
	}
	return ordinal
}

// Entry returns a validator's entry in status.roster; nil if there is none. For a redundant node of a
// validator, it returns that validator's entry.
func Entry(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.RosterEntry {
	ordinal = validatorOf(n, ordinal)
	if all := n.Status.Roster; ordinal >= 0 && ordinal < len(all) && int(all[ordinal].Ordinal) == ordinal { // a roster usually has no gaps
		return &all[ordinal]
	}
	for i := range n.Status.Roster {
		if int(n.Status.Roster[i].Ordinal) == ordinal {
			return &n.Status.Roster[i]
		}
	}
	return nil
}

// unknown is the bond state of a validator that has not been queried on the chain yet.
const unknown = v1alpha1.BondUnknown

// Ensure is like Entry, but inserts a missing entry in the order of ordinals.
func Ensure(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.RosterEntry {
	if e := Entry(n, ordinal); e != nil {
		return e
	}
	ordinal = validatorOf(n, ordinal)
	i := sort.Search(len(n.Status.Roster), func(i int) bool { return int(n.Status.Roster[i].Ordinal) > ordinal })
	e := v1alpha1.RosterEntry{Ordinal: int32(ordinal), State: unknown}
	if o := roster.OrderOf(n); o.Named() {
		e.Name = o.Name(ordinal)
	}
	n.Status.Roster = slices.Insert(n.Status.Roster, i, e)
	return &n.Status.Roster[i]
}

// Enroll records the public identities of validators in status.roster, and reports whether that changed it.
func Enroll(n *v1alpha1.ValidatorNetwork, ids map[int]chain.Identity) (changed bool) {
	spread := roster.OrderOf(n).Spread()
	for o, id := range ids {
		e := Ensure(n, o)
		if e.Address != id.Address || e.Operator != id.Operator {
			e.Address, e.Operator, changed = id.Address, id.Operator, true
		}
		changed = spread && notePublicKey(e, id.PubKey) || changed
	}
	return changed
}

// NoteSigners records for validators whether a remote signer has their consensus key; it
// returns false when that changes nothing.
func NoteSigners(n *v1alpha1.ValidatorNetwork, remote map[int]bool) (changed bool) {
	for o, is := range remote {
		if e := Ensure(n, o); e.RemoteSigner != is {
			e.RemoteSigner, changed = is, true
		}
	}
	return changed
}

// SendAway records that a validator's key was handed over to another network.
func SendAway(n *v1alpha1.ValidatorNetwork, ordinal int) {
	e := Ensure(n, ordinal)
	e.State, e.Signing, e.Tx = v1alpha1.BondState(chain.Moved), false, ""
}

// TakeIn reverses SendAway. The validator's bond state is unknown until the chain is queried again.
func TakeIn(n *v1alpha1.ValidatorNetwork, ordinal int) { Ensure(n, ordinal).State = unknown }
