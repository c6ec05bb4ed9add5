package roll

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// hasTemplateChanged reports whether the validators' pod templates have changed since the rolling restart was planned.
func (r *roller) templateChanged(snapshot *census.Census) bool {
	if r.Template == "" { // a plan that only restarts pods records no template, so remember the first template seen
		r.Template = snapshot.Units.Templates(r.Ordinals)
	}
	return snapshot.Units.Templates(r.Ordinals) != r.Template
}

// describeTemplateChange returns the error for a pod template that has changed since the plan. The error names the
// field manager that made the change.
func (r *roller) refuseTemplate(ctx context.Context) error {
	oneNodePerSet := slices.CompactFunc(slices.Clone(r.Ordinals), func(a, b int) bool {
		return r.s.Order.Workload(a) == r.s.Order.Workload(b)
	})
	var fields []metav1.ManagedFieldsEntry
	for _, o := range oneNodePerSet {
		// After an error, the message merely lacks the manager's name.
		if set, err := workload.StatefulSetOf(ctx, r.s.Clients, r.s.Order, o); err == nil {
			fields = append(fields, set.ManagedFields...)
		}
	}
	return fault.New(fault.Refused, "the pod template was changed during the roll by %s, so no further validator is restarted",
		cmp.Or(fieldmanager.LastWithin(fields, "spec", "template"), "an unknown field manager")).
		Hint("to deploy the changed template, run: %s", remedy.Roll())
}
