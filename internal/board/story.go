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

// work says who is changing the network, and how far that has come.
func work(f *Facts, r *signers) Work {
	switch {
	case f.Lock == nil && f.LockErr == nil:
		return Work{Said: "Loading.", At: -1}
	case f.Lock == nil || f.silence(f.NetworkAt) >= old:
		return Work{Said: "The lock cannot be read.", At: -1}
	case !f.Lock.Info.Held:
		return Work{Said: "No operation is in progress.", At: -1}
	}
	i, h, run := f.Lock.Info, f.Lock.Info.Holder, r.run
	w := Work{Who: cmp.Or(plain(h.User), "An unknown user"), Why: plain(h.Reason), Does: "holds the lock", Said: held(f, i), At: -1}
	if run.Operation == nil || run.Run.UID != h.Run.UID {
		return w
	}
	w.Does = r.does()
	for n, s := range operation.Of(run.Type).Steps {
		w.Steps = append(w.Steps, s.Name)
		// An operation that takes validators out after others have joined has some steps twice.
		if s.Name == cmp.Or(run.Step, h.Step) && (w.At < 0 || r.departed()) {
			w.At, w.Now = n, s.Summary
		}
	}
	return w
}

// does says what the operation leads to. Its plan tells from where, and who is concerned.
func (r *signers) does() string {
	var goes []string
	for _, m := range r.members {
		if r.run.takes(m.Ordinal) {
			goes = append(goes, m.Name)
		}
	}
	from, to := r.run.plan.Replicas, int(r.run.Validators)
	switch activity := operation.Of(r.run.Type).Activity; {
	case activity != "":
		return activity
	case operation.Of(r.run.Type).Replaces() && len(goes) > 0:
		return "replaces " + list(goes, "and")
	case operation.Of(r.run.Type).Removes() && len(goes) > 0:
		return "removes " + list(goes, "and")
	case from > 0 && from != to:
		return fmt.Sprintf("scales the network from %d to %d validators", from, to)
	}
	return fmt.Sprintf("scales the network to %d validators", to)
}

// departed reports whether somebody whom the operation takes out has left the set.
func (r *signers) departed() bool {
	for _, m := range r.members {
		if r.run.takes(m.Ordinal) && m.Standing == verdict.Released {
			return true
		}
	}
	return false
}

// held says since when a lock is held, and by what.
func held(f *Facts, i lock.Info) string {
	by, since := "a process outside the cluster", "Held by "
	if r := i.Holder.Run; r.Kind != "" && r.Name != "" {
		by = strings.ToLower(r.Kind) + " " + r.Name
	}
	if i.AcquiredAt != nil {
		since = "Held for " + age(f.Now.Sub(i.AcquiredAt.Time)) + " by "
	}
	if f.Lock.Over != "" {
		return since + by + ", which has ended. The next run takes over lock " + i.ID + "."
	}
	return since + by + ". Other runs wait for lock " + i.ID + "."
}

// stored renders a message of the network's status.
func (f *Facts) stored(message string) string {
	return sentence(f.Caller.Render(network.Advice(f.Network, message)))
}

// shown is how much of the history the page has; kubectl rollcall history has all.
const shown = 8

// history is what was done, the newest first.
func history(f *Facts) (all []Past) {
	ops := slices.Clone(f.Network.Status.History)
	if op := f.Network.Status.LastOperation; op != nil && !network.Retrying(f.Network) {
		ops = slices.Insert(ops, 0, *op)
	}
	for _, op := range ops {
		if op.FinishedAt == nil || len(all) == shown {
			continue
		}
		p := Past{What: plan.Title(&op), Who: plain(op.User), When: age(f.Now.Sub(op.FinishedAt.Time)) + " ago"}
		if op.Phase == v1alpha1.OperationFailed {
			p.Failed, p.Said = true, failedIn(&op)+": "+f.stored(op.Message)
			p.Superseded = len(all) > 0 || !meta.IsStatusConditionTrue(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
			all = append(all, p)
			continue
		}
		if op.StartedAt != nil {
			p.Said = "Took " + age(op.FinishedAt.Sub(op.StartedAt.Time)) + ". "
		}
		p.Said += sentence(withoutTitle(&op))
		all = append(all, p)
	}
	return all
}

func failedIn(op *v1alpha1.Operation) string {
	return "Failed in step " + plain(cmp.Or(op.Step, "unknown"))
}

// withoutTitle returns an operation's message without the leading type and count, which the
// heading already shows.
func withoutTitle(op *v1alpha1.Operation) string {
	for _, title := range []string{op.Type + " to " + plan.Count(int(op.Validators), "validator"), fmt.Sprintf("%s to %d validators", op.Type, op.Validators), op.Type} {
		if rest, ok := strings.CutPrefix(op.Message, title+" "); ok {
			return capitalize(rest)
		}
	}
	return op.Message
}
