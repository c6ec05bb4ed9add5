package doctor

import (
	"context"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkChainHalt reports the likely cause if the chain is halted, and lists the chain nodes grouped by their state. observed is the current
// state of the pods and the chain. If that state could not be read, observed is nil and observeErr is the reason.
func (e *examination) checkChainHalt(ctx context.Context, observed *census.Census, observeErr error) {
	diagnosis := live.Diagnose(ctx, e.session, e.network, observed, observeErr)
	if diagnosis == nil {
		return
	}
	fix := remedy.Join(": ", diagnosis.Remedy, e.pluginCommand(diagnosis.Command))
	e.reportWithFix(haltCheck, Failed, fix, "%s: %s", diagnosis.Cause, diagnosis.Message)
	for _, group := range diagnosis.Groups {
		e.report("node group", Differs, "%s", diagnosis.DescribeGroup(group))
	}
}
