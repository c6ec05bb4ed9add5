package board

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// This file describes the operation in progress and the past operations for the page. An operation, such as a scale-up,
// holds the network's lock while it runs, so the lock shows who is changing the network.

// describeCurrentOperation describes the user who holds the lock, and the progress of that user's operation.
func describeCurrentOperation(f *Facts, signing *signingStatus) CurrentOperation {
	switch {
	case f.Lock == nil && f.LockErr == nil:
		return CurrentOperation{Message: "Loading.", StepIndex: -1}
	case f.Lock == nil || f.timeSinceRefresh(f.NetworkReadAt) >= staleAfter:
		return CurrentOperation{Message: "The lock cannot be read.", StepIndex: -1}
	case !f.Lock.Info.IsHeld:
		return CurrentOperation{Message: "No operation holds the lock. A submitted run appears here once its pod has started.", StepIndex: -1}
	}
	info, holder, run := f.Lock.Info, f.Lock.Info.Holder, signing.run
	current := CurrentOperation{
		User:      cmp.Or(textfile.Line(holder.User), "An unknown user"),
		Reason:    textfile.Line(holder.Reason),
		Activity:  "holds the lock",
		Message:   describeLock(f, info),
		StepIndex: -1,
	}
	if run.Operation == nil || run.Run.UID != holder.Run.UID {
		return current
	}
	current.Activity = signing.describeGoal()
	for index, step := range operation.Get(run.Type).Steps {
		current.Steps = append(current.Steps, step.Name)
		// An operation that adds validators and then removes others runs some steps twice. The step's name does not show which
		// occurrence is running. The page marks the first occurrence until a validator has left the active set, and the second
		// occurrence from then on.
		if step.Name == cmp.Or(run.Step, holder.Step) && (current.StepIndex < 0 || signing.hasUnstakedValidatorLeft()) {
			current.StepIndex, current.StepSummary = index, step.Summary
		}
	}
	for _, change := range run.plan.Changes {
		if problem := workload.StartupProblem(f.Pods[change.Ordinal]); problem != "" {
			current.StepSummary += ": " + asSentence(problem)
			break
		}
	}
	return current
}

// describeGoal describes the goal of the operation in progress, from its plan.
func (s *signingStatus) describeGoal() string {
	var leaving []string
	for _, row := range s.rows {
		if s.run.unstakes(row.Ordinal) {
			leaving = append(leaving, row.Name)
		}
	}
	countBefore, countAfter := s.run.plan.Replicas, int(s.run.Validators)
	switch activity := operation.Get(s.run.Type).Activity; {
	case activity != "":
		return activity
	case operation.Get(s.run.Type).Replaces() && len(leaving) > 0:
		return "replaces " + joinNames(leaving, "and")
	case operation.Get(s.run.Type).Removes() && len(leaving) > 0:
		return "removes " + joinNames(leaving, "and")
	case countBefore > 0 && countBefore != countAfter:
		return fmt.Sprintf("scales the network from %d to %d validators", countBefore, countAfter)
	}
	return fmt.Sprintf("scales the network to %d validators", countAfter)
}

// hasUnstakedValidatorLeft reports whether a validator that the operation unstakes has left the active set.
func (s *signingStatus) hasUnstakedValidatorLeft() bool {
	for _, row := range s.rows {
		if s.run.unstakes(row.Ordinal) && row.SigningState == verdict.NotRequired {
			return true
		}
	}
	return false
}

// describeLock describes which Workflow or Job holds the lock, and for how long it has done so.
func describeLock(f *Facts, info lock.Info) string {
	holder, prefix := "a process outside the cluster", "Held by "
	if run := info.Holder.Run; run.Kind != "" && run.Name != "" {
		holder = strings.ToLower(run.Kind) + " " + run.Name
	}
	if info.AcquiredAt != nil {
		prefix = "Held for " + formatDuration(f.Now.Sub(info.AcquiredAt.Time)) + " by "
	}
	if f.Lock.RunEndReason != "" { // the holder has ended without releasing the lock
		return prefix + holder + ", which has ended. The next run takes over lock " + info.ID + "."
	}
	return prefix + holder + ". Other runs wait for lock " + info.ID + "."
}

// renderStoredMessage renders a message from the ValidatorNetwork's status, and adds the user's flags, such as the namespace,
// to the commands in it.
func (f *Facts) renderStoredMessage(message string) string {
	return asSentence(f.CommandContext.Render(network.AdviceFromMessage(f.Network, message)))
}

// maxHistory is the number of operations on the page. kubectl rollcall history lists all of them.
const maxHistory = 8

// pastOperations returns the operations that have ended, newest first.
func pastOperations(f *Facts) (entries []PastOperation) {
	ops := slices.Clone(f.Network.Status.History)
	if op := f.Network.Status.LastOperation; op != nil && !network.IsRetryPending(f.Network) {
		ops = slices.Insert(ops, 0, *op)
	}
	for _, op := range ops {
		if op.FinishedAt == nil || len(entries) == maxHistory {
			continue
		}
		entry := PastOperation{Title: plan.Title(&op), User: textfile.Line(op.User), Age: formatDuration(f.Now.Sub(op.FinishedAt.Time)) + " ago"}
		entry.Reason = textfile.Line(op.Reason)
		if len(op.Changed) > 0 {
			entry.Title += " (" + textfile.Line(joinNames(op.Changed, "and")) + ")"
		}
		if op.Phase == v1alpha1.OperationFailed {
			entry.Failed, entry.Message = true, describeFailedStep(&op)+": "+f.renderStoredMessage(op.Message)
			entry.Superseded = len(entries) > 0 || !meta.IsStatusConditionTrue(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
			entries = append(entries, entry)
			continue
		}
		if op.StartedAt != nil {
			entry.Message = "Took " + formatDuration(op.FinishedAt.Sub(op.StartedAt.Time)) + ". "
		}
		entry.Message += asSentence(withoutTitle(&op))
		entries = append(entries, entry)
	}
	return entries
}

func describeFailedStep(op *v1alpha1.Operation) string {
	return "Failed in step " + textfile.Line(cmp.Or(op.Step, "unknown"))
}

// withoutTitle returns an operation's message without the leading type and count, which the
// heading already shows.
func withoutTitle(op *v1alpha1.Operation) string {
	titles := []string{
		op.Type + " to " + plan.CountNoun(int(op.Validators), "validator"),
		fmt.Sprintf("%s to %d validators", op.Type, op.Validators),
		op.Type,
	}
	for _, title := range titles {
		if rest, ok := strings.CutPrefix(op.Message, title+" "); ok {
			return capitalize(rest)
		}
	}
	return op.Message
}
