package board

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// showFailureOnce removes repetitions of the last operation's error. The error stays in the most prominent section
// that has it: the advice, then the conditions, then the history.
func (p *View) showFailureOnce(f *Facts) {
	op := f.Network.Status.LastOperation
	if op == nil || op.Phase != v1alpha1.OperationFailed || op.Message == "" {
		return
	}
	failure := f.storedMessage(op.Message)
	shown := slices.ContainsFunc(p.Advice, func(a Advice) bool { return strings.HasPrefix(a.Why, failure) })
	for i := range p.Conditions {
		switch c := &p.Conditions[i]; {
		case c.Message != failure:
		case shown:
			c.Message = "The last operation failed."
		default:
			shown = true
		}
	}
	if shown && len(p.History) > 0 && p.History[0].Failed {
		p.History[0].Message = failedIn(op) + "."
	}
}
