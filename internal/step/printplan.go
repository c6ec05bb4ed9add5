package step

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/plan"
)

// printed is what the steps of one process have printed.
type printed struct{ plan *plan.Plan }

// PrintPlan prints a plan, unless an earlier step has printed it. An upgrade is planned both before
// the wait for its height and under the lock.
func (s *Session) PrintPlan(p *plan.Plan) error {
	if s.printed != nil {
		if p.Repeats(s.printed.plan) {
			return nil
		}
		s.printed.plan = p
	}
	if err := p.Write(s.Out); err != nil {
		return fmt.Errorf("write plan: %w", err)
	}
	return nil
}
