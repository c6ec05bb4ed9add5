package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// checkNetwork reads the ValidatorNetwork, and reports whether the other checks can use it.
func (e *examination) checkNetwork(ctx context.Context, networkName string) bool {
	const check = diag.Network
	store, err := network.Find(ctx, e.session.Clients, networkName)
	if err == nil {
		e.session.UseStore(store)
		e.network, err = e.session.ReadAcrossClusters(ctx)
	}
	if errors.Is(err, network.ErrNoNetwork) {
		e.reportWithFix(check, diag.Failed, remedy.New("select another namespace with -n, or adopt running validators: %s",
			remedy.Adopt().InNamespace(e.session.Clients.Namespace)),
			"there is no ValidatorNetwork in namespace %s", e.session.Clients.Namespace)
		return false
	}
	if err != nil {
		e.reportError(check, err, e.kubectlCommand("get validatornetworks"))
		e.checkClusters(ctx) // if reading another of the network's clusters has failed, this check shows the cause
		e.network = nil
		return false
	}
	e.layout = roster.LayoutOf(e.network)
	if err := e.session.UseNetwork(e.network); err != nil {
		e.reportError(check, err, e.editNetworkCommand())
		return false
	}
	if layout, err := e.session.Workload.Layout(ctx); err == nil { // an error is ignored here, because checkWorkloads reports it
		e.layout = layout
	}
	e.report(check, diag.OK, "%s/%s has %d desired validators on chain %s", e.network.Namespace,
		e.network.Name, e.desiredCount(), e.network.Spec.Chain.ChainID)
	e.checkValidatorCount()
	return true
}

// checkValidatorCount reports a desired count outside the limits in spec.safety. Such a count makes every operation fail.
func (e *examination) checkValidatorCount() {
	if err := network.CheckCount(e.network, e.desiredCount()); err != nil && e.desiredCount() > 0 {
		e.reportError(diag.ValidatorCount, err, e.editNetworkCommand())
	}
}

// desiredOrdinals returns the ordinals of the desired validators, or nil without a network.
func (e *examination) desiredOrdinals() []int {
	if e.network == nil {
		return nil
	}
	all, _ := e.layout.ValidatorsForCount(e.desiredCount()) // checkWorkloads reports a spec with too few names
	return all
}

// checkWorkloads checks that each desired validator has a ready pod. It also stores the workloads for the later checks.
func (e *examination) checkWorkloads(ctx context.Context) {
	const check = diag.ValidatorPods
	listed, err := e.session.Workload.List(ctx)
	if err != nil {
		e.reportError(check, err, e.kubectlCommand("get statefulsets,pods"))
		return
	}
	e.workloads, e.layout = listed, listed.Layout // this layout also has the pods that label selectors have matched
	e.snapshot = checkup.Snapshot{
		Checker: e.session.RestartChecker(listed), Desired: e.desiredOrdinals(), Explainer: &workload.Explainer{Clients: e.session.Clients},
		InTransition: network.NodesInTransition(e.network),
	}
	e.snapshot.EditedSettings = e.snapshot.StaleSettings(ctx)
	var problems []string
	if _, err := e.layout.ValidatorsForCount(e.desiredCount()); err != nil {
		problems = append(problems, err.Error())
	}
	workloadName := "the validators' workloads"
	if set := listed.SharedStatefulSet; set != nil {
		workloadName = "StatefulSet " + set.Name
		if replicaCount := e.layout.ValidatorCountForReplicas(workload.Replicas(set)); replicaCount != e.desiredCount() {
			problems = append(problems, fmt.Sprintf("%s is scaled to %d, but the desired count is %d", workloadName, replicaCount, e.desiredCount()))
		}
	}
	var fix remedy.Advice
	if len(problems) > 0 {
		fix = remedy.New("to change the count, run %s", e.pluginCommand(remedy.ScaleN()))
	}
	toCheck := roster.Ordinals(e.readableValidators(check)).Without(plan.StoppedAfterHandover(e.network, listed))
	notCreated := checkup.RefusedPods(ctx, e.snapshot)
	e.add(notCreated...)
	var findings []diag.Finding
	for _, ordinal := range toCheck {
		if slices.ContainsFunc(notCreated, func(f diag.Finding) bool { return f.Subject() == e.layout.PodName(ordinal) }) {
			continue
		}
		finding := census.FindingSubject{Network: e.network, Layout: e.layout, Ordinal: ordinal, Pod: listed.ByOrdinal[ordinal].Pod}.PodFinding(time.Now())
		if finding.Reason == census.ReasonPodMissing {
			finding.Message = cmp.Or(listed.ByOrdinal[ordinal].NoPodReason, e.layout.PodName(ordinal)+" does not exist")
		}
		// PodFinding examines only the pod, and returns ReasonNotSigning if the pod has no problem.
		if finding.Reason != census.ReasonNotSigning {
			findings = append(findings, finding)
			problems = append(problems, finding.Message)
		}
	}
	if len(findings) > 0 {
		fix = remedy.Join("; ", e.adviceForFinding(census.MostImportantFinding(findings)), fix)
	}
	if len(problems) > 0 || len(notCreated) == 0 {
		e.reportProblems(check, fmt.Sprintf("%d pods of %s are ready", len(toCheck), workloadName), fix, problems)
	}
}

// checkContainers explains the containers that fail now, or have exited recently.
func (e *examination) checkContainers(ctx context.Context) {
	if e.workloads != nil {
		failed := checkup.FailedContainers(ctx, e.snapshot)
		e.add(slices.Concat(failed, checkup.RecentRestarts(ctx, e.snapshot, failed))...)
	}
}

// checkLock reports who holds the network's lock, which lets only one operation run at a time. The check fails if the Workflow or Job that
// holds the lock has ended without releasing it.
func (e *examination) checkLock(ctx context.Context) {
	const check = diag.Lock
	networkLock, err := e.session.NewReadOnlyLock(e.network)
	if err != nil {
		e.reportError(check, err, e.editNetworkCommand())
		return
	}
	state, err := networkLock.InspectHolder(ctx)
	switch {
	case err != nil:
		e.report(check, diag.Unknown, "%v", err)
	case !state.Info.IsHeld:
		e.report(check, diag.OK, "free (last token %d)", state.Info.Token)
	case state.RunEndReason != "":
		e.reportWithFix(check, diag.Failed, remedy.New("start a run, which takes over the lock immediately: %s",
			e.pluginCommand(remedy.Scale(e.desiredCount()))), "%s, but its %s", state.Summary(), state.RunEndReason)
	default:
		e.report(check, diag.OK, "%s", state.Summary())
	}
}

func (e *examination) checkConditions() {
	const check = diag.Conditions
	var problems []remedy.Advice
	for _, conditionType := range []string{v1alpha1.ConditionStalled, v1alpha1.ConditionDrifted, v1alpha1.ConditionUpgradeUnprepared} {
		if c := meta.FindStatusCondition(e.network.Status.Conditions, conditionType); c != nil && c.Status == metav1.ConditionTrue {
			problems = append(problems, remedy.New("%s: %s", conditionType, network.AdviceFromMessage(e.network, c.Message)))
		}
	}
	if len(problems) == 0 {
		e.report(check, diag.OK, "neither stalled nor drifted")
		return
	}
	e.reportWithFix(check, diag.Failed, e.adviceForConditions(problems), "%s", remedy.Join("; ", problems...))
}

// adviceForConditions returns the command that the conditions' messages suggest, if they suggest exactly one command. With several commands,
// the user must read the messages to choose.
func (e *examination) adviceForConditions(messages []remedy.Advice) remedy.Advice {
	all := remedy.Join("; ", messages...)
	if command := all.SoleCommandLine(); !command.IsEmpty() {
		return e.qualifyCommand(command)
	}
	if len(all.Commands()) > 0 {
		return remedy.New("follow the advice of the condition, and check the result: %s", e.pluginCommand(remedy.Status()))
	}
	return remedy.New("remove the cause, and check the result: %s", e.pluginCommand(remedy.Status()))
}
