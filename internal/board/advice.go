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

// This file builds the advice on the dashboard: the actions that the user should take, each with a reason and a
// command. Package remedy supplies the commands.

// advise returns the recommended actions, the most urgent first. It returns nil for a healthy network.
func advise(f *Facts, signing *signingStatus, pageStatus pageState) (advice []Advice) {
	switch pageStatus {
	case stale:
		advice = append(advice, f.adviseStale())
	case noValidators:
		return append(advice,
			Advice{"Set the validator count", "Rollcall starts, stakes and records the validators, and verifies that they sign.",
				f.CommandContext.Line(remedy.Scale(max(f.Network.Spec.Safety.MinValidators, f.Network.Spec.Validators)))})
	case noResponse:
		advice = append(advice, f.adviseNoResponse())
	case signersUnknown:
		advice = append(advice, Advice{"Check the pods and the chain nodes", "", f.CommandContext.Line(remedy.Doctor())})
	case chainHalted:
		advice = append(advice, signing.adviseHalt(f))
	case producing:
		advice = append(advice, signing.adviseProblems(f)...)
		if signing.TolerableFailures == 0 && !signing.isEveryValidatorCritical() && len(signing.namesNeededForFaultTolerance()) == 0 {
			advice = append(advice, Advice{
				"Distribute the voting power more evenly",
				"A validator with a third of the voting power can halt the chain alone. Delegate more stake to the other validators.",
				"",
			})
		}
	}
	advice = slices.Concat(advice, f.adviseUnreadableClusters(), f.adviseFromDiagnosis(pageStatus))
	if pageStatus == producing || pageStatus == noResponse || pageStatus == unsupported {
		if failed := f.adviseFailedRun(); len(failed) > 0 { // a verification would only confirm what that run has left undone
			advice = append(slices.DeleteFunc(advice, func(a Advice) bool { return a.Command == f.CommandContext.Line(remedy.Verify()) }), failed...)
		}
	}
	if apierrors.IsForbidden(f.LockErr) {
		advice = append(advice, f.adviseMissingPermission("The lock holder cannot be shown", "get", "deploymentlocks.rollcall.dev"))
	}
	if apierrors.IsForbidden(f.PodsErr) && (pageStatus == chainHalted || signing.needsPods()) {
		advice = append(advice, f.adviseMissingPermission("Pod status cannot be shown", "list", "pods"))
	}
	return advice
}

// adviseMissingPermission returns the advice for a request that the API server has forbidden.
func (f *Facts) adviseMissingPermission(title, verb, resource string) Advice {
	kind, subresourceFlag, _ := strings.Cut(resource, "/")
	if subresourceFlag != "" {
		subresourceFlag = " --subresource=" + subresourceFlag
	}
	return Advice{title, fmt.Sprintf("This needs permission to %s %s in namespace %s.", verb, resource, f.Network.Namespace),
		f.CommandContext.Line(remedy.Kubectl("auth can-i %s %s%s", verb, kind, subresourceFlag))}
}

// adviseStale returns the advice for data that the board can no longer refresh.
func (f *Facts) adviseStale() Advice {
	const recoveryNote = " The page recovers automatically."
	switch err := f.NetworkErr; {
	case f.timeSinceRefresh(f.NetworkReadAt) < staleAfter: // the API server responds, so the chain nodes are the cause
		return f.adviseNoResponse()
	case errors.Is(err, network.ErrNotFound):
		return Advice{
			"Find the network",
			fmt.Sprintf("ValidatorNetwork %s was deleted.%s", f.Network.Name, recoveryNote),
			f.CommandContext.Line(remedy.Kubectl("get validatornetworks --all-namespaces")),
		}
	case apierrors.IsForbidden(err):
		return f.adviseMissingPermission("The ValidatorNetwork cannot be read", "get", "validatornetworks.rollcall.dev")
	case err != nil:
		return Advice{
			"Check your connection to the cluster",
			errorSentence(err) + recoveryNote,
			f.CommandContext.Line(remedy.Kubectl("get --raw /readyz")),
		}
	}
	return Advice{
		"Check your connection to the cluster",
		"The API server is not responding." + recoveryNote,
		f.CommandContext.Line(remedy.Kubectl("get --raw /readyz")),
	}
}

// adviseNoResponse returns the advice for chain nodes that return no valid response.
func (f *Facts) adviseNoResponse() Advice {
	errs := f.Chain.Errs
	if len(errs) == 0 {
		return Advice{"Check the chain nodes", "The nodes are not responding.", f.CommandContext.Line(remedy.Doctor())}
	}
	if slices.ContainsFunc(errs, apierrors.IsForbidden) {
		return f.adviseMissingPermission("The chain nodes cannot be queried", "create", "pods/proxy")
	}
	reason := errorSentence(errs[0])
	if len(errs) > 1 {
		reason += fmt.Sprintf(" Queries to the other nodes (%d) also failed.", len(errs)-1)
	}
	title := "Check the chain nodes"
	if errors.Is(errs[0], comet.ErrInvalidResponse) || fault.HasCode(errs[0], fault.Config) {
		title = "Fix spec.chain.rpc of the ValidatorNetwork"
	}
	return Advice{title, reason, f.CommandContext.Line(remedy.Doctor())}
}

// adviseHalt returns the advice for a halted chain. It names the validators whose recovery would resume the chain.
func (s *signingStatus) adviseHalt(f *Facts) Advice {
	if upgrade, halted := census.UpgradeFinding(f.Network, s.Height); halted {
		return Advice{capitalize(f.CommandContext.Render(upgrade.Advice)), "", f.CommandContext.Line(upgrade.Command)}
	}
	var notReady []validatorStatus
	for _, m := range s.rows {
		if m.Power > 0 && !m.PodReady {
			notReady = append(notReady, m)
		}
	}
	if f.Pods == nil || s.ReadyPower.HasQuorum() || len(notReady) == 0 {
		return Advice{
			"Check the logs of the chain nodes",
			"No validator can be staked or unstaked until the chain resumes.",
			f.CommandContext.Line(remedy.Doctor()),
		}
	}
	slices.SortStableFunc(notReady, func(a, b validatorStatus) int { return cmp.Compare(a.Power, b.Power) })
	neededCount, restoredPower := 0, s.ReadyPower
	// Count how many validators must recover to restore the quorum. The count starts with the lowest voting power, so it is sufficient
	// whichever validators the user recovers.
	for ; neededCount < len(notReady) && !restoredPower.HasQuorum(); neededCount++ {
		restoredPower.Live += notReady[neededCount].Power
	}
	slices.SortFunc(notReady, func(a, b validatorStatus) int { return a.Ordinal - b.Ordinal })
	names := namesOf(notReady)
	title := "Recover " + joinNames(names, "and")
	switch {
	case neededCount == 1 && len(notReady) > 1:
		title = "Recover " + joinNames(names, "or") + ": one is enough"
	case neededCount < len(notReady):
		title = fmt.Sprintf("Recover %d of %s", neededCount, joinNames(names, "and"))
	}
	a := f.adviceFor(title, notReady)
	a.Reason = "No validator can be staked or unstaked until the chain resumes. " + a.Reason
	return a
}

// adviseFailedRun returns the advice for an operation that has failed, unless another run is in progress.
func (f *Facts) adviseFailedRun() []Advice {
	op := f.Network.Status.LastOperation
	stalled := meta.FindStatusCondition(f.Network.Status.Conditions, v1alpha1.ConditionStalled)
	failed := op != nil && op.Phase == v1alpha1.OperationFailed
	isStalled := stalled != nil && stalled.Status == metav1.ConditionTrue
	lockBusy := f.Lock != nil && f.Lock.IsBusy()
	if !failed || !isStalled || lockBusy {
		return nil
	}
	advice := Advice{"The " + plan.Title(op) + " failed", f.renderStoredMessage(op.Message), f.CommandContext.Line(remedy.History())}
	// The reason of the Stalled condition is the name of the run's exit code. A run that was interrupted or has timed
	// out can simply be repeated. A restart that has failed in any other way must not be repeated, because the same
	// command could harm the next validator. For such a restart, and for any other failure whose error suggests a command, the page
	// shows the command from the error.
	interrupted := stalled.Reason == fault.Transient.String() || stalled.Reason == fault.Unexpected.String()
	storedAdvice := network.AdviceFromMessage(f.Network, op.Message)
	if !interrupted && (storedAdvice.HasCommandLine() || operation.Get(op.Type).Restarts) {
		advice.Command = cmp.Or(f.CommandContext.Line(storedAdvice.SoleCommandLine()), advice.Command)
	} else if interrupted || stalled.Reason == fault.TimedOut.String() {
		if !strings.Contains(advice.Reason, "again to resume") {
			advice.Reason += " Run it again to resume."
		}
		advice.Command = cmp.Or(f.CommandContext.Line(plan.RetryCommand(op, roster.LayoutOf(f.Network))), advice.Command)
	}
	return []Advice{advice}
}

func namesOf(members []validatorStatus) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}
