package board

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// advise returns what to do, the most urgent first; nothing while all is well.
func advise(f *Facts, r *signers, s state) (all []Advice) {
	switch s {
	case stale:
		all = append(all, f.reconnect())
	case empty:
		return append(all, Advice{"Set the validator count", "Rollcall starts, stakes and records the validators, and verifies that they sign.",
			f.Caller.Line(remedy.Scale(max(f.Network.Spec.Safety.MinValidators, f.Network.Spec.Validators)))})
	case unheard:
		all = append(all, f.ask())
	case undecided:
		all = append(all, Advice{"Check the pods and the chain nodes", "", f.Caller.Line(remedy.Doctor())})
	case chainHalted:
		all = append(all, r.bringBack(f))
	case producing:
		all = append(all, r.adviseProblems(f)...)
		if r.Faults == 0 && !r.noneMayFail() && len(r.newcomers()) == 0 {
			all = append(all, Advice{"Distribute the voting power more evenly", "A validator with a third of the voting power can halt the chain alone. Delegate more stake to the other validators.", ""})
		}
	}
	all = slices.Concat(all, f.unreadable(), f.diagnosed(s))
	if s == producing || s == unheard || s == unasked {
		all = append(all, f.resume()...)
	}
	if apierrors.IsForbidden(f.LockErr) {
		all = append(all, f.right("The lock holder cannot be shown", "get", "deploymentlocks.rollcall.dev"))
	}
	if apierrors.IsForbidden(f.PodsErr) && (s == chainHalted || r.needsPods()) {
		all = append(all, f.right("Pod status cannot be shown", "list", "pods"))
	}
	return all
}

// right names one that is missing.
func (f *Facts) right(what, verb, resource string) Advice {
	kind, sub, _ := strings.Cut(resource, "/")
	if sub != "" {
		sub = " --subresource=" + sub
	}
	return Advice{what, fmt.Sprintf("The board needs permission to %s %s in namespace %s.", verb, resource, f.Network.Namespace),
		f.Caller.Line(remedy.Kubectl("auth can-i %s %s%s", verb, kind, sub))}
}

// reconnect is for a board that can't read any more.
func (f *Facts) reconnect() Advice {
	const again = " The page recovers automatically."
	switch err := f.NetworkErr; {
	case f.silence(f.NetworkAt) < old:
		return f.ask()
	case errors.Is(err, network.ErrNotFound):
		return Advice{"Find the network", fmt.Sprintf("ValidatorNetwork %s was deleted.%s", f.Network.Name, again), f.Caller.Line(remedy.Kubectl("get validatornetworks --all-namespaces"))}
	case apierrors.IsForbidden(err):
		return f.right("The ValidatorNetwork cannot be read", "get", "validatornetworks.rollcall.dev")
	case err != nil:
		return Advice{"Check your connection to the cluster", text(err) + again, f.Caller.Line(remedy.Kubectl("get --raw /readyz"))}
	}
	return Advice{"Check your connection to the cluster", "The API server is not responding." + again, f.Caller.Line(remedy.Kubectl("get --raw /readyz"))}
}

// ask is for nodes that give no sound answer.
func (f *Facts) ask() Advice {
	errs := f.Chain.Errs
	if len(errs) == 0 {
		return Advice{"Check the chain nodes", "The nodes are not responding.", f.Caller.Line(remedy.Doctor())}
	}
	if slices.ContainsFunc(errs, apierrors.IsForbidden) {
		return f.right("The chain nodes cannot be queried", "create", "pods/proxy")
	}
	why := text(errs[0])
	if len(errs) > 1 {
		why += fmt.Sprintf(" Queries to the other nodes (%d) also failed.", len(errs)-1)
	}
	what := "Check the chain nodes"
	if errors.Is(errs[0], comet.ErrInvalidResponse) || fault.Is(errs[0], fault.Config) {
		what = "Fix spec.chain.rpc of the ValidatorNetwork"
	}
	return Advice{what, why, f.Caller.Line(remedy.Doctor())}
}

// bringBack names the validators that are enough to resume the chain.
func (r *signers) bringBack(f *Facts) Advice {
	if upgrade, halted := census.UpgradeFinding(f.Network, r.Height); halted {
		return Advice{capitalize(f.Caller.Render(upgrade.Remedy)), "", f.Caller.Line(upgrade.Command)}
	}
	var missing []member
	for _, m := range r.members {
		if m.Power > 0 && !m.PodReady {
			missing = append(missing, m)
		}
	}
	if f.Pods == nil || r.ReadyPower.OK() || len(missing) == 0 {
		return Advice{"Check the logs of the chain nodes", "No validator can be staked or unstaked until the chain resumes.", f.Caller.Line(remedy.Doctor())}
	}
	slices.SortStableFunc(missing, func(a, b member) int { return cmp.Compare(a.Power, b.Power) })
	need, with := 0, r.ReadyPower
	for ; need < len(missing) && !with.OK(); need++ {
		with.Live += missing[need].Power // the weakest: then any so many are enough
	}
	slices.SortFunc(missing, func(a, b member) int { return a.Ordinal - b.Ordinal })
	names := namesOf(missing)
	what := "Recover " + list(names, "and")
	switch {
	case need == 1 && len(missing) > 1:
		what = "Recover " + list(names, "or") + ": one is enough"
	case need < len(missing):
		what = fmt.Sprintf("Recover %d of %s", need, list(names, "and"))
	}
	a := f.render(what, missing)
	a.Why = "No validator can be staked or unstaked until the chain resumes. " + a.Why
	return a
}

// resume returns the advice for a failed run, unless another run is in progress.
func (f *Facts) resume() []Advice {
	op, stalled := f.Network.Status.LastOperation, meta.FindStatusCondition(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
	if op == nil || op.Phase != v1alpha1.OperationFailed || stalled == nil || stalled.Status != metav1.ConditionTrue || f.Lock != nil && f.Lock.Busy() {
		return nil
	}
	a := Advice{"The " + plan.Title(op) + " failed", f.stored(op.Message), f.Caller.Line(remedy.History())}
	// The condition's reason is the name of the exit code. After a failed restart, the same command could harm the next validator.
	interrupted := stalled.Reason == fault.Transient.String() || stalled.Reason == fault.Unexpected.String()
	if stored := network.Advice(f.Network, op.Message); !interrupted && (stored.HasCommandLine() || operation.Of(op.Type).Restarts) {
		a.Run = cmp.Or(f.Caller.Line(stored.OnlyCommandLine()), a.Run)
	} else if interrupted || stalled.Reason == fault.TimedOut.String() {
		a.Why += " Run it again to resume."
		a.Run = cmp.Or(f.Caller.Line(plan.Retry(op, roster.OrderOf(f.Network))), a.Run)
	}
	return []Advice{a}
}

func namesOf(ms []member) (names []string) {
	for _, m := range ms {
		names = append(names, m.Name)
	}
	return names
}
