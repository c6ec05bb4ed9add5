package steptest

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ScaleRecorder wraps the workloads of a session. It records the pods that a step requests, and scales nothing.
type ScaleRecorder struct {
	workload.Workloads
	Pods roster.Ordinals
}

// ScaleTo implements workload.Workloads.
func (r *ScaleRecorder) ScaleTo(_ context.Context, pods roster.Ordinals, _ workload.WriteAuth) (bool, error) {
	r.Pods = pods
	return true, nil
}
