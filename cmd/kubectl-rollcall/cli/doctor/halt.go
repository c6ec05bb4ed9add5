package doctor

import (
	"context"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
)

// checkChainHalt reports the likely cause if the chain is halted, and lists the chain nodes grouped by their state. If
// the census could not be taken, observed is nil and observeErr is the reason.
func (e *examination) checkChainHalt(ctx context.Context, observed *census.Census, observeErr error) {
	diagnosis := live.Diagnose(ctx, e.session, e.network, observed, observeErr)
	if diagnosis == nil {
		return
	}
	e.reportWithFix(diag.HaltCause, diag.Failed, e.adviceForFinding(diagnosis.Finding), "%s: %s", diagnosis.Reason, diagnosis.Message)
	for _, group := range diagnosis.Groups {
		e.report(diag.NodeGroup, diag.Info, "%s", diagnosis.DescribeGroup(group))
	}
}
