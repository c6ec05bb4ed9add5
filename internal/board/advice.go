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

// advise returns the recommended actions, the most urgent first. It returns nil for a healthy network.
func advise(f *Facts, r *signers, s state) (all []Advice) {
	switch s {
	case stale:
		all = append(all, f.adviseStale())
	case noValidators:
		return append(all,
			Advice{"Set the validator count", "Rollcall starts, stakes and records the validators, and verifies that they sign.",
				f.Caller.Line(remedy.Scale(max(f.Network.Spec.Safety.MinValidators, f.Network.Spec.Validators)))})
	case noResponse:
		all = append(all, f.adviseNoResponse())
	case signersUnknown:
		all = append(all, Advice{"Check the pods and the chain nodes", "", f.Caller.Line(remedy.Doctor())})
	case chainHalted:
		all = append(all, r.adviseHalt(f))
	case producing:
		all = append(all, r.adviseProblems(f)...)
		if r.Faults == 0 && !r.noneMayFail() && len(r.newcomers()) == 0 {
			all = append(all, Advice{"Distribute the voting power more evenly", "A validator with a third of the voting power can halt the chain alone. Delegate more stake to the other validators.", ""})
		}
	}
	all = slices.Concat(all, f.adviseUnknownClusters(), f.adviseFromDiagnosis(s))
	if s == producing || s == noResponse || s == unsupported {
		all = append(all, f.adviseFailedRun()...)
	}
	if apierrors.IsForbidden(f.LockErr) {
		all = append(all, f.missingPermission("The lock holder cannot be shown", "get", "deploymentlocks.rollcall.dev"))
	}
	if apierrors.IsForbidden(f.PodsErr) && (s == chainHalted || r.needsPods()) {
		all = append(all, f.missingPermission("Pod status cannot be shown", "list", "pods"))
	}
	return all
}

// missingPermission returns the advice for a request that the API server has forbidden.
func (f *Facts) missingPermission(what, verb, resource string) Advice {
	kind, sub, _ := strings.Cut(resource, "/")
	if sub != "" {
		sub = " --subresource=" + sub
	}
	return Advice{what, fmt.Sprintf("The board needs permission to %s %s in namespace %s.", verb, resource, f.Network.Namespace),
		f.Caller.Line(remedy.Kubectl("auth can-i %s %s%s", verb, kind, sub))}
}

// adviseStale returns the advice for data that the board can no longer refresh.
func (f *Facts) adviseStale() Advice {
	const again = " The page recovers automatically."
	switch err := f.NetworkErr; {
	case f.unrefreshedFor(f.NetworkAt) < staleAfter:
		return f.adviseNoResponse()
	case errors.Is(err, network.ErrNotFound):
		return Advice{
			"Find the network",
			fmt.Sprintf("ValidatorNetwork %s was deleted.%s", f.Network.Name, again),
			f.Caller.Line(remedy.Kubectl("get validatornetworks --all-namespaces")),
		}
	case apierrors.IsForbidden(err):
		return f.missingPermission("The ValidatorNetwork cannot be read", "get", "validatornetworks.rollcall.dev")
	case err != nil:
		return Advice{
			"Check your connection to the cluster",
			errorSentence(err) + again,
			f.Caller.Line(remedy.Kubectl("get --raw /readyz")),
		}
	}
	return Advice{
		"Check your connection to the cluster",
		"The API server is not responding." + again,
		f.Caller.Line(remedy.Kubectl("get --raw /readyz")),
	}
}

// adviseNoResponse returns the advice for chain nodes that return no valid response.
func (f *Facts) adviseNoResponse() Advice {
	errs := f.Chain.Errs
	if len(errs) == 0 {
		return Advice{"Check the chain nodes", "The nodes are not responding.", f.Caller.Line(remedy.Doctor())}
	}
	if slices.ContainsFunc(errs, apierrors.IsForbidden) {
		return f.missingPermission("The chain nodes cannot be queried", "create", "pods/proxy")
	}
	why := errorSentence(errs[0])
	if len(errs) > 1 {
		why += fmt.Sprintf(" Queries to the other nodes (%d) also failed.", len(errs)-1)
	}
	what := "Check the chain nodes"
	if errors.Is(errs[0], comet.ErrInvalidResponse) || fault.Is(errs[0], fault.Config) {
		what = "Fix spec.chain.rpc of the ValidatorNetwork"
	}
	return Advice{what, why, f.Caller.Line(remedy.Doctor())}
}

// adviseHalt returns the advice for a halted chain. It names the validators whose recovery would resume the chain.
func (r *signers) adviseHalt(f *Facts) Advice {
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
		return Advice{
			"Check the logs of the chain nodes",
			"No validator can be staked or unstaked until the chain resumes.",
			f.Caller.Line(remedy.Doctor()),
		}
	}
	slices.SortStableFunc(missing, func(a, b member) int { return cmp.Compare(a.Power, b.Power) })
	needed, restored := 0, r.ReadyPower
	for ; needed < len(missing) && !restored.OK(); needed++ {
		restored.Live += missing[needed].Power // if the weakest validators are enough, any others are enough too
	}
	slices.SortFunc(missing, func(a, b member) int { return a.Ordinal - b.Ordinal })
	names := namesOf(missing)
	what := "Recover " + joinNames(names, "and")
	switch {
	case needed == 1 && len(missing) > 1:
		what = "Recover " + joinNames(names, "or") + ": one is enough"
	case needed < len(missing):
		what = fmt.Sprintf("Recover %d of %s", needed, joinNames(names, "and"))
	}
	a := f.adviceFor(what, missing)
	a.Why = "No validator can be staked or unstaked until the chain resumes. " + a.Why
	return a
}

// adviseFailedRun returns the advice for an operation that has failed, unless another run is in progress.
func (f *Facts) adviseFailedRun() []Advice {
	op := f.Network.Status.LastOperation
	stalled := meta.FindStatusCondition(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
	failed := op != nil && op.Phase == v1alpha1.OperationFailed
	isStalled := stalled != nil && stalled.Status == metav1.ConditionTrue
	lockBusy := f.Lock != nil && f.Lock.Busy()
	if !failed || !isStalled || lockBusy {
		return nil
	}
	a := Advice{"The " + plan.Title(op) + " failed", f.storedMessage(op.Message), f.Caller.Line(remedy.History())}
	// The condition's reason is the name of the exit code. After a failed restart, the same command could harm the next validator.
	interrupted := stalled.Reason == fault.Transient.String() || stalled.Reason == fault.Unexpected.String()
	stored := network.Advice(f.Network, op.Message)
	if !interrupted && (stored.HasCommandLine() || operation.Of(op.Type).Restarts) {
		a.Run = cmp.Or(f.Caller.Line(stored.OnlyCommandLine()), a.Run)
	} else if interrupted || stalled.Reason == fault.TimedOut.String() {
		a.Why += " Run it again to resume."
		a.Run = cmp.Or(f.Caller.Line(plan.Retry(op, roster.OrderOf(f.Network))), a.Run)
	}
	return []Advice{a}
}

func namesOf(members []member) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}
