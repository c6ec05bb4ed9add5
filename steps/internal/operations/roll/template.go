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
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// hasTemplateChanged reports whether the validators' pod templates have changed since the rolling restart was planned.
func (r *roller) hasTemplateChanged(snapshot *census.Census) bool {
	if r.TemplatesHash == "" { // a plan that only restarts pods records no template, so remember the first template seen
		r.TemplatesHash = snapshot.NodeStates.TemplatesHash(r.Ordinals)
	}
	return snapshot.NodeStates.TemplatesHash(r.Ordinals) != r.TemplatesHash
}

// findNewlyOutdated returns the validators that lack a requested pod template after all planned restarts. While a rollout
// is paused, Kubernetes gives the previous revision to each pod that it creates: after a manual scale-up, or after the
// eviction of a pod that already had the template.
func (r *roller) findNewlyOutdated(snapshot *census.Census) (outdated roster.Ordinals) {
	if !r.DeploysTemplate || !isUserRollOfAllNodes(r.session) || r.hasTemplateChanged(snapshot) {
		return nil
	}
	for _, ordinal := range plan.NodesToUpdate(r.session.Network, snapshot, r.session.DesiredValidators) {
		node := snapshot.NodeStates.ByOrdinal[ordinal]
		if node.ExpectsPod && node.IsOutdated && network.RolloutOf(r.session.Network, node.TemplateRevision) != nil {
			outdated = append(outdated, ordinal)
		}
	}
	return outdated
}

// describeTemplateChange returns the error for a pod template that has changed since the plan. The error names the
// field manager that made the change.
func (r *roller) describeTemplateChange(ctx context.Context) error {
	oneNodePerSet := slices.CompactFunc(slices.Clone(r.Ordinals), func(a, b int) bool {
		return r.session.Layout.Workload(a) == r.session.Layout.Workload(b)
	})
	var fields []metav1.ManagedFieldsEntry
	for _, o := range oneNodePerSet {
		// A failed read is ignored, because the message then only lacks the manager's name.
		if set, err := workload.StatefulSetOf(ctx, r.session.Clients, r.session.Layout, o); err == nil {
			fields = append(fields, set.ManagedFields...)
		}
	}
	return fault.New(fault.Refused, "the pod template was changed during the roll by %s, so no further validator is restarted",
		cmp.Or(fieldmanager.LastManager(fields, "spec", "template"), "an unknown field manager")).
		WithAdvice("to deploy the changed template, run: %s", remedy.RollOutdated())
}
