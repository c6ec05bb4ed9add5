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

// describeConditions returns the ValidatorNetwork's conditions, worded for the page. The parameter health is the board's own evaluation
// of the latest blocks, and is more recent than the stored conditions. If that evaluation contradicts the Ready condition, the page
// shows the evaluation instead. If it cannot confirm a condition, the page shows the condition in the past tense.
func describeConditions(f *Facts, health verdict.Verdict) (shown []Condition) {
	stored := f.Network.Status.Conditions
	ready := meta.FindStatusCondition(stored, v1alpha1.ConditionReady)
	recovered := ready != nil && health.Failure() == "" && slices.Contains(outageReasons, ready.Reason)
	outdated := recovered || !health.SignersKnown || health.Count(verdict.Joining) > 0
	if ready != nil {
		shown = append(shown, f.describeReadyCondition(ready, health, outdated))
	}
	for _, kind := range []struct{ name, label string }{
		{v1alpha1.ConditionReconciling, "Reconciling"},
		{v1alpha1.ConditionStalled, "Stalled"},
		{v1alpha1.ConditionDrifted, "Drifted"},
		{v1alpha1.ConditionOverridden, "Overridden"},
		{v1alpha1.ConditionUpgradeUnprepared, "Upgrade unprepared"},
	} {
		switch condition := meta.FindStatusCondition(stored, kind.name); {
		case condition == nil || condition.Status != metav1.ConditionTrue:
		case kind.name == v1alpha1.ConditionDrifted:
			shown = append(shown, f.describeStoredCondition(kind.label, condition, outdated))
		case kind.name == v1alpha1.ConditionReconciling && f.runWasInterrupted():
			shown = append(shown, Condition{"Interrupted", asSentence("the last run ended without a result")})
		default:
			shown = append(shown, Condition{kind.label, f.renderStoredMessage(condition.Message)})
		}
	}
	return shown
}

// describeReadyCondition returns the Ready condition for the page. If health shows a current failure, that failure replaces the stored
// message.
func (f *Facts) describeReadyCondition(ready *metav1.Condition, health verdict.Verdict, outdated bool) Condition {
	failure, isReady := health.Failure(), ready.Status == metav1.ConditionTrue
	if health.State == verdict.Halted { // omit the block's time: the board has only the time of its arrival
		failure = fmt.Sprintf("the chain is halted at height %d", health.Height)
	}
	switch {
	// Here, no operation is running to finish it.
	case ready.Reason == v1alpha1.ReasonTransitionPending && f.currentRun().Operation == nil:
		return Condition{"Not ready", asSentence("unfinished: " + network.DescribeTransitions(f.Network))}
	case failure != "" && (isReady || slices.Contains(outageReasons, ready.Reason)):
		return Condition{"Not ready", asSentence(failure)}
	case isReady:
		return f.describeStoredCondition("Ready", ready, outdated)
	}
	return f.describeStoredCondition("Not ready", ready, outdated)
}

// describeStoredCondition returns a condition with its stored message. An outdated condition gets a label in the past
// tense.
func (f *Facts) describeStoredCondition(label string, condition *metav1.Condition, outdated bool) Condition {
	if outdated {
		label = fmt.Sprintf("Was %s at block %d", strings.ToLower(label), f.Network.Status.Height)
	}
	return Condition{label, f.renderStoredMessage(condition.Message)}
}

// outageReasons are the values of the Ready condition's Reason field that mean that some validators are not signing.
var outageReasons = []string{
	v1alpha1.ReasonNotAllSigning,
	v1alpha1.ReasonChainHalted,
	v1alpha1.ReasonChainUnreachable,
	string(census.ReasonStuck),
}

// runWasInterrupted reports whether the process of an operation has died. The status then still lists the operation as
// running, but nothing holds the lock that every operation needs.
func (f *Facts) runWasInterrupted() bool {
	op := f.Network.Status.LastOperation
	return op != nil && op.Phase == v1alpha1.OperationRunning && f.currentRun().Operation == nil
}
