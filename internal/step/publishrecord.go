package step

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

// publishRecord passes the run's entry of the history to the container main of a workflow's pod, once the run has ended.
func (s *Session) publishRecord(ctx context.Context, hasFailed bool) {
	dir, order := spool.FromEnvironment(), turnOrder()
	if dir == "" || !hasFailed && slices.Index(order, s.Step) < len(order)-1 {
		return
	}
	record := s.OperationRecord(int32(s.Common.Wanted), 0)
	if s.Store != nil && !s.Common.DryRun {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
		defer cancel()
		n, err := s.Store.Get(ctx)
		if err != nil {
			s.Log.Debug("cannot read the run's result", "error", err)
		} else if recorded := network.FindOperation(n, s.Common.RunUID, s.Common.Operation); recorded != nil {
			record = *recorded
		}
	}
	if err := dir.RecordOperation(record, s.Common.DryRun); err != nil {
		s.Log.Warn("cannot write the run's result", "error", err)
	}
}
