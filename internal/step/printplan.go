package step

import (
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// printedOutput remembers the plan that a step of this process has printed.
type printedOutput struct{ plan *plan.Plan }

// PrintPlan prints a plan. It skips the plan of an upgrade that an earlier step has already printed. That happens
// because an upgrade is planned twice: before the wait for its height, and again once the run holds the lock.
func (s *Session) PrintPlan(p *plan.Plan) error {
	if s.printed != nil {
		if p.IsSameUpgradeAs(s.printed.plan) {
			return nil
		}
		s.printed.plan = p
	}
	var text strings.Builder
	if err := p.Write(&text); err != nil {
		return fmt.Errorf("format plan: %w", err)
	}
	warnings := remedy.Join("\n", p.AllWarnings()...)
	// Log the commands in the warnings before the plan's text. The kubectl plugin reads the commands from this log
	// entry, finds them in the text, and adds the user's flags, such as --context. In a pod, the log and the text go to
	// the same stream, so their order is kept.
	if warnings.HasCommandLine() {
		s.Log.Warn("the plan has warnings", "planRemedies", warnings.Commands())
	}
	if _, err := fmt.Fprint(s.Out, s.Caller.Render(remedy.RestoreAdvice(text.String(), warnings.Commands()))); err != nil {
		return fmt.Errorf("write plan: %w", err)
	}
	return nil
}
