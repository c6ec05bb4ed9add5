package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// StartHeldBack is one poll of a wait for new pods. It creates the pods that a StatefulSet with
// OrderedReady holds back. If that is not permitted, the controller still starts them one after
// another, and the note for the progress log states the reason.
func (g *Gate) StartHeldBack(ctx context.Context, u *workload.Units) (note string, err error) {
	err = workload.StartHeldBack(ctx, g.s.Clients, u, g.s.Change())
	if fault.Is(err, fault.Config) {
		return step.Line(err), nil
	}
	return "", err
}
