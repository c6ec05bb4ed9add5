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

// This file records the life cycle of an operation in status.lastOperation and status.history, and sets the conditions
// that go with it.

// maxHistory is how many ended operations status.history keeps. It is the CRD's limit.
const maxHistory = 20

// maxMessage is the CRD's limit for an operation's message, in bytes.
const maxMessage = 1024

// BeginOperation records op as the running operation. If another run has left an operation running, that operation
// moves to the history as failed, because its run can no longer end it.
func BeginOperation(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation, now time.Time) {
	const canBeRetry = true
	beginOperation(n, op, canBeRetry, now)
}

// BeginOperationWithoutRetry is like BeginOperation, for a process that runs several operations under one run UID. It
// treats op as a new operation, and not as a retry, even if the last operation has that UID and did not succeed.
func BeginOperationWithoutRetry(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation, now time.Time) {
	const canBeRetry = false
	beginOperation(n, op, canBeRetry, now)
}

func beginOperation(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation, canBeRetry bool, now time.Time) {
	op.Retries = countEarlierAttempts(n, op)
	if last := n.Status.LastOperation; last != nil {
		// An equal run UID does not prove that op is the same operation, because a process that runs several operations
		// in sequence uses one UID for all of them. op must also have the same fencing token (the number of
		// the lock's acquisition), or be a retry.
		sameOperation := last.Token == op.Token || canBeRetry && last.Phase != v1alpha1.OperationSucceeded
		if last.Run.UID == op.Run.UID && sameOperation {
			op.StartedAt, op.Plan, op.Changed = last.StartedAt, last.Plan, last.Changed
		} else {
			// op is a new operation. If it restarts pods, and the last operation is an unfinished one of the same type,
			// op takes over that operation's plan. Only that plan shows which validators were restarted, which key was
			// given up, or at which height an upgrade took place.
			//
			// There is one exception. A run that only resumes earlier work arrives here with an empty op.Plan. Such a
			// run takes over the plan if the earlier run died, which means that it ended without reporting a result. It
			// does not take over the plan if the earlier run reported a failure.
			continuesLast := op.Plan != "" || !operation.Get(op.Type).IsResumable || HasRunDied(last)
			unfinished := last.Type == op.Type && last.Phase != v1alpha1.OperationSucceeded
			if operation.Get(op.Type).Restarts && unfinished && continuesLast {
				op.Plan = last.Plan
			}
			archiveLastOperation(n, now, diedMessage(last.Step).String())
		}
	}
	if op.StartedAt == nil {
		startedAt := metav1.NewTime(now)
		op.StartedAt = &startedAt
	}
	op.Phase, op.FinishedAt = v1alpha1.OperationRunning, nil
	n.Status.LastOperation = &op
	n.Status.ObservedGeneration = n.Generation
	setCondition(n, v1alpha1.ConditionReconciling, true, v1alpha1.ReasonOperation, op.Type+" is running")
	setCondition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonOperation, op.Type+" is running")
}

// ReasonRunDied is the code that starts the message of an operation whose run reported no result.
const ReasonRunDied = v1alpha1.ReasonRunDied

func diedMessage(step string) remedy.Advice {
	return remedy.New("%s: the run ended unexpectedly in step %s; %s", ReasonRunDied, step, remedy.RunCommandAgain)
}

// MarkRunDied records that a run has ended although no step reported a result. It returns false when
// the operation belongs to another run or has already ended.
func MarkRunDied(n *v1alpha1.ValidatorNetwork, runUID string, now time.Time) bool {
	op := n.Status.LastOperation
	return op != nil && op.Phase == v1alpha1.OperationRunning && FailOperation(n, runUID, "", fault.Unexpected.String(), diedMessage(op.Step), now)
}

// HasRunDied reports whether an operation's run ended without reporting a result. The caller must have
// verified that no run is in progress.
func HasRunDied(op *v1alpha1.Operation) bool {
	if op == nil {
		return false
	}
	abandoned := strings.HasPrefix(op.Message, ReasonRunDied+": ") || strings.HasPrefix(op.Message, v1alpha1.ReasonClusterUnknown+": ")
	return op.Phase == v1alpha1.OperationRunning || op.Phase == v1alpha1.OperationFailed && abandoned
}

// MarkPostponed adds a prefix to the failure message of a run that could not finish an interrupted operation, because
// one of the network's Kubernetes clusters was unreachable. HasRunDied treats an operation with that prefix as still
// interrupted, so the periodic reconciliation continues the operation when the cluster responds again.
func MarkPostponed(message remedy.Advice) remedy.Advice {
	return remedy.New("%s: %s", v1alpha1.ReasonClusterUnknown, message)
}

// archiveLastOperation moves the last operation to the history. If it is still running, it is recorded as failed with
// failureMessage.
func archiveLastOperation(n *v1alpha1.ValidatorNetwork, now time.Time, failureMessage string) {
	last := *n.Status.LastOperation
	last.Plan = ""
	if last.Phase == v1alpha1.OperationRunning {
		finishedAt := metav1.NewTime(now)
		last.Phase, last.FinishedAt, last.Message = v1alpha1.OperationFailed, &finishedAt, failureMessage
	}
	n.Status.History = truncateHistory(slices.Insert(n.Status.History, 0, last))
}

// truncateHistory truncates a history to maxHistory entries. It first drops repeated refusals from the older half of
// the history, and only then the oldest entries.
//
// The periodic reconciliation can repeat a refused request indefinitely, and each attempt adds an entry. Those entries
// would soon push out the runs that have changed something, which the reconciliation needs for its decisions.
func truncateHistory(history []v1alpha1.Operation) []v1alpha1.Operation {
	for i := len(history) - 1; i >= maxHistory/2 && len(history) > maxHistory; i-- {
		if repeatsRefusal(history[i-1], history[i]) {
			history = slices.Delete(history, i, i+1)
		}
	}
	return history[:min(len(history), maxHistory)]
}

// repeatsRefusal reports whether two runs have made the same request, and the step "plan" has refused both.
func repeatsRefusal(a, b v1alpha1.Operation) bool {
	refused := func(op v1alpha1.Operation) bool {
		failure := op.Failure
		return op.Step == "plan" && failure != nil && failure.Reason == fault.Refused.String()
	}
	sameRequest := a.Type == b.Type && a.Validators == b.Validators && a.User == b.User
	return refused(a) && refused(b) && sameRequest
}

// RecordStep records the run's current step. It returns false if the step is already recorded, or if the operation
// belongs to another run.
func RecordStep(n *v1alpha1.ValidatorNetwork, runUID, step string) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != runUID {
		return false
	}
	if op.Step == step && op.Phase == v1alpha1.OperationRunning {
		return false
	}
	op.Step, op.Phase, op.FinishedAt, op.Failure = step, v1alpha1.OperationRunning, nil, nil
	return true
}

// RecordPlan records the plan of the run's operation. It returns false if the plan is already recorded, or if the
// operation belongs to another run.
func RecordPlan(n *v1alpha1.ValidatorNetwork, runUID, planText string) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != runUID || op.Plan == planText {
		return false
	}
	op.Plan = planText
	return true
}

// RecordPodsRestored records that the run has rolled back its change: the pods that it had stopped are running again.
// It returns false if the operation belongs to another run.
func RecordPodsRestored(n *v1alpha1.ValidatorNetwork, runUID string) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != runUID {
		return false
	}
	op.PodsRestored = true
	return true
}

// WerePodsRestored reports whether the last attempt to scale to count validators failed, and had to restore the pods
// that it had stopped. Operations that only restart validators do not count as an attempt.
func WerePodsRestored(n *v1alpha1.ValidatorNetwork, count int) bool {
	for _, op := range OperationsNewestFirst(n) {
		if !operation.Get(op.Type).Restarts {
			return op.PodsRestored && op.Phase == v1alpha1.OperationFailed && int(op.Validators) == count
		}
	}
	return false
}

// FailOperation records that the run's operation failed in step. It returns false when
// the operation isn't this run's or has ended.
func FailOperation(n *v1alpha1.ValidatorNetwork, runUID, step, reason string, message remedy.Advice, now time.Time) bool {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != runUID || op.Phase == v1alpha1.OperationSucceeded {
		return false
	}
	endOperation(op, v1alpha1.OperationFailed, step, message.String(), now)
	op.Failure = &v1alpha1.Failure{Token: op.Token, Reason: reason}
	markNotReadyAfterFailure(n, CountInputs{})
	setCondition(n, v1alpha1.ConditionReconciling, false, reason, op.Message)
	setConditionWithAdvice(n, v1alpha1.ConditionStalled, true, reason, message)
	return true
}

// CompleteOperation records that the run's operation reached its goal.
func CompleteOperation(n *v1alpha1.ValidatorNetwork, runUID, step, message string, now time.Time) {
	if op := n.Status.LastOperation; op != nil && op.Run.UID == runUID {
		endOperation(op, v1alpha1.OperationSucceeded, step, message, now)
	}
	setCondition(n, v1alpha1.ConditionReconciling, false, v1alpha1.ReasonSucceeded, message)
	if !setStalledIfTransitionStalled(n) {
		setCondition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonSucceeded, message)
	}
}

// setStalledIfTransitionStalled sets the Stalled condition if a transition needs a user's action. It reports whether
// there is such a transition.
func setStalledIfTransitionStalled(n *v1alpha1.ValidatorNetwork) bool {
	message := describeStalledTransitions(n)
	if message != "" {
		setCondition(n, v1alpha1.ConditionStalled, true, v1alpha1.ReasonTransitionStalled, message)
	}
	return message != ""
}

// clipMessage shortens a message to the CRD's limit.
func clipMessage(message string) string { return fault.TruncateMiddle(message, maxMessage) }

func endOperation(op *v1alpha1.Operation, phase v1alpha1.OperationPhase, step, message string, now time.Time) {
	finishedAt := metav1.NewTime(now)
	op.Phase, op.FinishedAt, op.Message, op.Failure = phase, &finishedAt, clipMessage(message), nil
	if step != "" {
		op.Step = step
	}
}

// SetDrifted sets the Drifted condition, which shows that the observed state differs from the desired state. It reports
// whether any condition has changed. Without drift it also clears Stalled, regardless of how the last operation ended.
func SetDrifted(n *v1alpha1.ValidatorNetwork, drifted bool, reason string, report remedy.Advice) bool {
	message := clipMessage(report.String())
	current := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionDrifted)
	if drifted {
		becameStalled := !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled) && setStalledIfTransitionStalled(n)
		isDrifted := current != nil && current.Status == metav1.ConditionTrue
		if isDrifted && current.Reason == reason && current.Message == message {
			return becameStalled
		}
		setConditionWithAdvice(n, v1alpha1.ConditionDrifted, true, reason, report)
		return true
	}
	wasDrifted := current != nil && current.Status == metav1.ConditionTrue
	wasStalled := meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
	if wasDrifted {
		setCondition(n, v1alpha1.ConditionDrifted, false, reason, message)
	}
	if wasStalled {
		setCondition(n, v1alpha1.ConditionStalled, false, reason, message)
	}
	return wasDrifted || wasStalled
}

func setCondition(n *v1alpha1.ValidatorNetwork, conditionType string, isTrue bool, reason, message string) {
	status := metav1.ConditionFalse
	if isTrue {
		status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&n.Status.Conditions, metav1.Condition{
		Type: conditionType, Status: status, Reason: reason, Message: message, ObservedGeneration: n.Generation,
	})
}

// validatorOf returns the ordinal of the validator that a chain node signs for. The result differs from the argument
// only for a redundant node: an additional chain node that shares a validator's remote signer.
func validatorOf(n *v1alpha1.ValidatorNetwork, ordinal int) int {
	if roster.IsAuxiliary(ordinal) {
		return roster.LayoutOf(n).ValidatorOf(ordinal)
	}
	return ordinal
}

// RosterEntryOf returns a validator's entry in status.roster, the list of validators and their observed state; nil if
// there is none. ordinal is the validator's index in the network. For a redundant chain node of a validator, the result
// is that validator's entry.
func RosterEntryOf(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.RosterEntry {
	ordinal = validatorOf(n, ordinal)
	// The list usually has no gaps, so first try the ordinal as an index.
	if entries := n.Status.Roster; ordinal >= 0 && ordinal < len(entries) && int(entries[ordinal].Ordinal) == ordinal {
		return &entries[ordinal]
	}
	for i := range n.Status.Roster {
		if int(n.Status.Roster[i].Ordinal) == ordinal {
			return &n.Status.Roster[i]
		}
	}
	return nil
}

// bondUnknown is the bond state of a validator that has not been queried on the chain yet.
const bondUnknown = v1alpha1.BondUnknown

// EnsureRosterEntry is like RosterEntryOf, but inserts a missing entry in the order of ordinals.
func EnsureRosterEntry(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.RosterEntry {
	if entry := RosterEntryOf(n, ordinal); entry != nil {
		return entry
	}
	ordinal = validatorOf(n, ordinal)
	i := sort.Search(len(n.Status.Roster), func(i int) bool { return int(n.Status.Roster[i].Ordinal) > ordinal })
	entry := v1alpha1.RosterEntry{Ordinal: int32(ordinal), State: bondUnknown}
	if layout := roster.LayoutOf(n); layout.HasNamedValidators() {
		entry.Name = layout.Name(ordinal)
	}
	n.Status.Roster = slices.Insert(n.Status.Roster, i, entry)
	return &n.Status.Roster[i]
}

// RecordIdentities records the public identities of validators in status.roster, and reports whether that changed it.
func RecordIdentities(n *v1alpha1.ValidatorNetwork, identities map[int]chain.Identity) (changed bool) {
	multiCluster := roster.LayoutOf(n).IsMultiCluster()
	for ordinal, id := range identities {
		entry := EnsureRosterEntry(n, ordinal)
		if entry.Address != id.Address || entry.Operator != id.Operator {
			entry.Address, entry.Operator, changed = id.Address, id.Operator, true
		}
		if multiCluster && recordPublicKey(entry, id.PubKey) {
			changed = true
		}
	}
	return changed
}

// RecordRemoteSigners records whether each validator's consensus key is held by a remote signer. The keys of remote are
// ordinals. It reports whether the status has changed.
func RecordRemoteSigners(n *v1alpha1.ValidatorNetwork, remote map[int]bool) (changed bool) {
	for ordinal, isRemote := range remote {
		if entry := EnsureRosterEntry(n, ordinal); entry.RemoteSigner != isRemote {
			entry.RemoteSigner, changed = isRemote, true
		}
	}
	return changed
}

// MarkKeyMovedOut records that a validator's key was handed over to another ValidatorNetwork.
func MarkKeyMovedOut(n *v1alpha1.ValidatorNetwork, ordinal int) {
	entry := EnsureRosterEntry(n, ordinal)
	entry.State, entry.Signing, entry.Tx = v1alpha1.BondState(chain.Moved), false, ""
}

// MarkKeyMovedIn reverses MarkKeyMovedOut. The validator's bond state is unknown until the chain is queried again.
func MarkKeyMovedIn(n *v1alpha1.ValidatorNetwork, ordinal int) {
	EnsureRosterEntry(n, ordinal).State = bondUnknown
}
