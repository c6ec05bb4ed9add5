package roll

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// pacer chooses which nodes a rolling restart takes together (a batch). It also chooses the trial of each restart:
// the time for which the new pod must stay ready before the next batch starts. The plan and the run use the same pacer.
type pacer struct {
	plan.Batcher
	session *step.Session
	// specEdits identifies the edit of the pod spec that each node's restart deploys, by ordinal.
	specEdits map[int]string
	// verifiedNodes are the nodes whose successful trial also counts for other nodes with the same edit.
	verifiedNodes roster.Ordinals
}

func newPacer(ctx context.Context, session *step.Session, atOnce operation.RestartLimit) *pacer {
	mayLoseData := func(observed *census.Census, o int) bool {
		result, err := session.RestartChecker(observed.NodeStates).Check(ctx, diag.DataDirectory,
			restartcheck.Restart{Ordinal: o, Revision: observed.NodeStates.ByOrdinal[o].TemplateRevision})
		return err != nil || result.Severity != diag.OK
	}
	return &pacer{Batcher: plan.Batcher{AtOnce: atOnce, MayLoseData: mayLoseData}, session: session, specEdits: map[int]string{}}
}

// setTrial sets how long a node's new pod must stay ready. The first node with a new template gets the longest trial.
// Followers have their own pod templates, so the first follower of each StatefulSet gets the longest trial too.
func (p *pacer) setTrial(ctx context.Context, observed *census.Census, validator census.Validator, record *v1alpha1.Transition) error {
	nodeStates, ordinal := observed.NodeStates, validator.Ordinal
	isFirstTrial := !p.TemplateVerified
	if validator.IsFollower() {
		isFirstTrial = !slices.ContainsFunc(p.verifiedNodes, func(o int) bool { return nodeStates.InSameStatefulSet(o, ordinal) })
	}
	// A node with its own StatefulSet skips its trial if another node has already passed a trial with the same edit.
	// Nodes that share a StatefulSet never skip their trial, because minReadySeconds applies to every pod, as in a
	// rolling update.
	if err := restart.SetTrialPeriod(ctx, p.session, nodeStates, ordinal, record, isFirstTrial); err != nil || record.TrialSeconds == 0 ||
		nodeStates.SharesStatefulSet(ordinal) {
		return err
	}
	p.specEdits[ordinal] = p.specEditKey(ctx, nodeStates, ordinal, record)
	passedSameEdit := func(o int) bool {
		return p.specEdits[o] == p.specEdits[ordinal] && roster.IsFollower(o) == validator.IsFollower()
	}
	if p.specEdits[ordinal] != "" && slices.ContainsFunc(p.verifiedNodes, passedSameEdit) {
		record.TrialSeconds = 0
	}
	return nil
}

// recordSuccess records that the nodes of a batch have restarted successfully.
func (p *pacer) recordSuccess(batch []census.Validator) {
	p.RecordSuccess(batch)
	for _, v := range batch {
		if v.IsFollower() || plan.ProvesTemplate(v) {
			p.verifiedNodes = p.verifiedNodes.Union(roster.Ordinals{v.Ordinal})
		}
	}
}

// specEditKey returns a key for the edit of the pod spec that a restart deploys. The key is empty if the edit is
// unknown, or does not affect the spec.
func (p *pacer) specEditKey(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, record *v1alpha1.Transition) string {
	from, fromErr := p.session.RestartChecker(nodeStates).PodFromRevision(ctx, ordinal, record.FromRevision)
	to, toErr := p.session.RestartChecker(nodeStates).PodFromRevision(ctx, ordinal, record.ToRevision)
	if fromErr != nil || toErr != nil {
		return ""
	}
	if lines := changedLines(from.Spec, to.Spec); len(lines) > 0 {
		return fmt.Sprint(nodeStates.ByOrdinal[ordinal].MinReadySeconds, lines)
	}
	return ""
}

// changedLines compares two specs as YAML. It returns how often each line was added (positive) or removed (negative).
// Unchanged lines, such as the name of a node's own Secret, cancel out. The same edit of two different StatefulSets
// therefore has the same result.
func changedLines(from, to corev1.PodSpec) map[string]int {
	counts := map[string]int{}
	for sign, spec := range map[int]corev1.PodSpec{-1: from, 1: to} {
		text, _ := yaml.Marshal(spec) // cannot fail, because the spec was decoded from JSON
		for line := range strings.Lines(string(text)) {
			counts[line] += sign
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
	return counts
}

// addTrialTimes adds the trial times of the first and the later batches to a plan.
func (p *pacer) addTrialTimes(
	ctx context.Context, observed *census.Census, rollPlan *plan.Plan, transitions map[int]*v1alpha1.Transition,
) error {
	batches := rollPlan.Batches
	if len(batches) == 0 { // the run first waits for an unavailable validator
		batches = []plan.Batch{{Ordinals: []int{rollPlan.Changes[0].Ordinal}}}
	}
	for i, batch := range batches {
		var nodes []census.Validator
		for _, ordinal := range batch.Ordinals {
			nodes = append(nodes, *observed.Get(ordinal))
			if err := p.setTrial(ctx, observed, *observed.Get(ordinal), transitions[ordinal]); err != nil {
				return err
			}
			longest := &rollPlan.LaterTrialSeconds
			if i == 0 {
				longest = &rollPlan.TrialSeconds
			}
			*longest = max(*longest, transitions[ordinal].TrialSeconds)
		}
		p.recordSuccess(nodes)
	}
	return nil
}
