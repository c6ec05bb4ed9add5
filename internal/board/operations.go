package board

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// describeWork describes the user who holds the lock, and the progress of that user's operation.
func describeWork(f *Facts, r *signers) Work {
	switch {
	case f.Lock == nil && f.LockErr == nil:
		return Work{Message: "Loading.", StepIndex: -1}
	case f.Lock == nil || f.unrefreshedFor(f.NetworkAt) >= staleAfter:
		return Work{Message: "The lock cannot be read.", StepIndex: -1}
	case !f.Lock.Info.Held:
		return Work{Message: "No operation is in progress.", StepIndex: -1}
	}
	info, holder, run := f.Lock.Info, f.Lock.Info.Holder, r.run
	w := Work{
		Who:       cmp.Or(sanitize(holder.User), "An unknown user"),
		Why:       sanitize(holder.Reason),
		Activity:  "holds the lock",
		Message:   describeLock(f, info),
		StepIndex: -1,
	}
	if run.Operation == nil || run.Run.UID != holder.Run.UID {
		return w
	}
	w.Activity = r.describeGoal()
	for index, s := range operation.Of(run.Type).Steps {
		w.Steps = append(w.Steps, s.Name)
		// An operation that adds validators and then removes others runs some steps twice. The second occurrence applies
		// once a validator has left the set.
		if s.Name == cmp.Or(run.Step, holder.Step) && (w.StepIndex < 0 || r.departed()) {
			w.StepIndex, w.StepSummary = index, s.Summary
		}
	}
	return w
}

// describeGoal describes the goal of the operation in progress, from its plan.
func (r *signers) describeGoal() string {
	var leaving []string
	for _, m := range r.members {
		if r.run.unstakes(m.Ordinal) {
			leaving = append(leaving, m.Name)
		}
	}
	from, to := r.run.plan.Replicas, int(r.run.Validators)
	switch activity := operation.Of(r.run.Type).Activity; {
	case activity != "":
		return activity
	case operation.Of(r.run.Type).Replaces() && len(leaving) > 0:
		return "replaces " + joinNames(leaving, "and")
	case operation.Of(r.run.Type).Removes() && len(leaving) > 0:
		return "removes " + joinNames(leaving, "and")
	case from > 0 && from != to:
		return fmt.Sprintf("scales the network from %d to %d validators", from, to)
	}
	return fmt.Sprintf("scales the network to %d validators", to)
}

// departed reports whether a validator that the operation unstakes has left the active set.
func (r *signers) departed() bool {
	for _, m := range r.members {
		if r.run.unstakes(m.Ordinal) && m.Standing == verdict.Released {
			return true
		}
	}
	return false
}

// describeLock describes which run holds the lock, and for how long it has done so.
func describeLock(f *Facts, info lock.Info) string {
	by, since := "a process outside the cluster", "Held by "
	if r := info.Holder.Run; r.Kind != "" && r.Name != "" {
		by = strings.ToLower(r.Kind) + " " + r.Name
	}
	if info.AcquiredAt != nil {
		since = "Held for " + age(f.Now.Sub(info.AcquiredAt.Time)) + " by "
	}
	if f.Lock.Over != "" {
		return since + by + ", which has ended. The next run takes over lock " + info.ID + "."
	}
	return since + by + ". Other runs wait for lock " + info.ID + "."
}

// storedMessage renders a message from the ValidatorNetwork's status, with the caller's flags in its commands.
func (f *Facts) storedMessage(message string) string {
	return sentence(f.Caller.Render(network.Advice(f.Network, message)))
}

// maxHistory is the number of operations on the page. kubectl rollcall history lists all of them.
const maxHistory = 8

// history returns the operations that have ended, newest first.
func history(f *Facts) (all []PastOperation) {
	ops := slices.Clone(f.Network.Status.History)
	if op := f.Network.Status.LastOperation; op != nil && !network.Retrying(f.Network) {
		ops = slices.Insert(ops, 0, *op)
	}
	for _, op := range ops {
		if op.FinishedAt == nil || len(all) == maxHistory {
			continue
		}
		p := PastOperation{What: plan.Title(&op), Who: sanitize(op.User), When: age(f.Now.Sub(op.FinishedAt.Time)) + " ago"}
		if op.Phase == v1alpha1.OperationFailed {
			p.Failed, p.Message = true, failedIn(&op)+": "+f.storedMessage(op.Message)
			p.Superseded = len(all) > 0 || !meta.IsStatusConditionTrue(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
			all = append(all, p)
			continue
		}
		if op.StartedAt != nil {
			p.Message = "Took " + age(op.FinishedAt.Sub(op.StartedAt.Time)) + ". "
		}
		p.Message += sentence(withoutTitle(&op))
		all = append(all, p)
	}
	return all
}

func failedIn(op *v1alpha1.Operation) string {
	return "Failed in step " + sanitize(cmp.Or(op.Step, "unknown"))
}

// withoutTitle returns an operation's message without the leading type and count, which the
// heading already shows.
func withoutTitle(op *v1alpha1.Operation) string {
	titles := []string{
		op.Type + " to " + plan.Count(int(op.Validators), "validator"),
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
