package doctor

import (
	"context"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkHalt reports the likely cause of a halt, and the nodes grouped by their state. c is the snapshot of the
// validators; failure is the error if that snapshot could not be taken.
func (x *examination) checkHalt(ctx context.Context, c *census.Census, failure error) {
	d := live.Diagnose(ctx, x.session, x.network, c, failure)
	if d == nil {
		return
	}
	fix := remedy.Join(": ", d.Remedy, x.plugin(d.Command))
	x.add("cause of the halt", Failed, fix, "%s: %s", d.Cause, d.Message)
	for _, g := range d.Groups {
		x.note("node group", Differs, "%s", d.Describe(g))
	}
}
