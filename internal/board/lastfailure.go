package board

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// showFailureOnce removes repetitions of the last operation's error. The error stays in the most prominent section
// that has it: the advice, then the conditions, then the history.
func (view *View) showFailureOnce(f *Facts) {
	op := f.Network.Status.LastOperation
	if op == nil || op.Phase != v1alpha1.OperationFailed || op.Message == "" {
		return
	}
	failure := f.renderStoredMessage(op.Message)
	alreadyShown := slices.ContainsFunc(view.Advice, func(a Advice) bool { return strings.HasPrefix(a.Reason, failure) })
	for i := range view.Conditions {
		switch condition := &view.Conditions[i]; {
		case condition.Message != failure: // the condition is about something else
		case alreadyShown:
			condition.Message = "The last operation failed."
		default:
			alreadyShown = true
		}
	}
	if alreadyShown && len(view.History) > 0 && view.History[0].Failed {
		view.History[0].Message = describeFailedStep(op) + "."
	}
}
