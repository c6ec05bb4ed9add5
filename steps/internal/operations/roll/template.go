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

// templateChanged reports whether the validators' template differs from the one that the roll was
// planned with.
func (r *roller) templateChanged(c *census.Census) bool {
	if r.Template == "" { // the plan of a plain restart records no template
		r.Template = c.Units.Templates(r.Ordinals)
	}
	return c.Units.Templates(r.Ordinals) != r.Template
}

// refuseTemplate returns the error for a pod template that has changed since the plan. It names the field manager
// that made the change.
func (r *roller) refuseTemplate(ctx context.Context) error {
	sets := slices.CompactFunc(slices.Clone(r.Ordinals), func(a, b int) bool { return r.s.Order.Workload(a) == r.s.Order.Workload(b) })
	var fields []metav1.ManagedFieldsEntry
	for _, o := range sets {
		if set, err := workload.StatefulSetOf(ctx, r.s.Clients, r.s.Order, o); err == nil { // an error only omits a name
			fields = append(fields, set.ManagedFields...)
		}
	}
	return fault.New(fault.Refused, "the pod template was changed during the roll by %s, so no further validator is restarted",
		cmp.Or(fieldmanager.LastWithin(fields, "spec", "template"), "an unknown field manager")).
		Hint("to deploy the changed template, run: %s", remedy.Roll())
}
