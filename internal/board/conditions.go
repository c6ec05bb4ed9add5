package board

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// conditions returns the ValidatorNetwork's conditions for the page. They are older than v, the current evaluation
// of the network's health. So v overrides a Ready condition that it contradicts, and a condition that v cannot
// confirm is shown in the past tense.
func conditions(f *Facts, v verdict.Verdict) (all []Condition) {
	stored := f.Network.Status.Conditions
	ready := meta.FindStatusCondition(stored, v1alpha1.ConditionReady)
	recovered := ready != nil && v.Failure() == "" && slices.Contains(reasonsOfOutage, ready.Reason)
	outdated := recovered || !v.Observed || v.Count(verdict.Joining) > 0
	if ready != nil {
		all = append(all, f.readiness(ready, v, outdated))
	}
	for _, kind := range []struct{ name, label string }{
		{v1alpha1.ConditionReconciling, "Reconciling"},
		{v1alpha1.ConditionStalled, "Stalled"},
		{v1alpha1.ConditionDrifted, "Drifted"},
		{v1alpha1.ConditionOverridden, "Overridden"},
		{v1alpha1.ConditionUpgradeUnprepared, "Upgrade unprepared"},
	} {
		switch c := meta.FindStatusCondition(stored, kind.name); {
		case c == nil || c.Status != metav1.ConditionTrue:
		case kind.name == v1alpha1.ConditionDrifted:
			all = append(all, f.asRecorded(kind.label, c, outdated))
		case kind.name == v1alpha1.ConditionReconciling && f.runDied():
			all = append(all, Condition{"Interrupted", sentence("the last run ended without a result")})
		default:
			all = append(all, Condition{kind.label, f.storedMessage(c.Message)})
		}
	}
	return all
}

func (f *Facts) readiness(ready *metav1.Condition, v verdict.Verdict, outdated bool) Condition {
	failure, isTrue := v.Failure(), ready.Status == metav1.ConditionTrue
	if v.State == verdict.Halted { // omit the block's time: the board has only the time of its arrival
		failure = fmt.Sprintf("the chain is halted at height %d", v.Height)
	}
	switch {
	case ready.Reason == v1alpha1.ReasonTransitionPending && f.currentRun().Operation == nil:
		return Condition{"Not ready", sentence("unfinished: " + network.DescribeTransitions(f.Network))}
	case failure != "" && (isTrue || slices.Contains(reasonsOfOutage, ready.Reason)):
		return Condition{"Not ready", sentence(failure)}
	case isTrue:
		return f.asRecorded("Ready", ready, outdated)
	}
	return f.asRecorded("Not ready", ready, outdated)
}

func (f *Facts) asRecorded(label string, c *metav1.Condition, outdated bool) Condition {
	if outdated {
		label = fmt.Sprintf("Was %s at block %d", strings.ToLower(label), f.Network.Status.Height)
	}
	return Condition{label, f.storedMessage(c.Message)}
}

// reasonsOfOutage are the reasons of Ready that report validators which do not sign.
var reasonsOfOutage = []string{
	v1alpha1.ReasonNotAllSigning,
	v1alpha1.ReasonChainHalted,
	v1alpha1.ReasonChainUnreachable,
	string(census.ReasonStuck),
}

// runDied reports whether the status has a running operation that no longer holds the lock.
func (f *Facts) runDied() bool {
	op := f.Network.Status.LastOperation
	return op != nil && op.Phase == v1alpha1.OperationRunning && f.currentRun().Operation == nil
}
