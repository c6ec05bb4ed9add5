package step

import (
	"context"
	"os"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/inputs"
)

// checkInputs returns an error for an environment variable or a workflow parameter that the run would ignore, such as a
// misspelled request for a dry run. If several steps share a pod, only the first makes this check. Cleanup steps skip
// it, because they must work even after such an error.
func (s *Session) checkInputs(ctx context.Context, requirements sessionRequirements) error {
	checkedByEarlierStep := slices.Index(turnOrder(), s.Step) > 0
	if requirements.ignoresUnknownInputs || checkedByEarlierStep {
		return nil
	}
	if requirements.noDryRun && s.Common.DryRun {
		return fault.New(fault.Config, "%s has no dry run; nothing was changed", s.Step).
			WithAdvice("remove %s_DRY_RUN; to see the drift without a repair, run: %s", EnvPrefix, remedy.Status().InNamespace(s.Clients.Namespace))
	}
	if err := inputs.CheckVariables(os.Environ()); err != nil {
		return err
	}
	if s.Common.RunKind != remedy.ViaWorkflow || s.Common.RunName == "" {
		return nil
	}
	return inputs.CheckParameters(ctx, s.Clients, s.Common.RunName, s.Common.DryRun, s.Log)
}
