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
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// pace chooses the batches of a roll, and the trial of each restart: the time for which the new pod must stay ready
// before the roll continues. The plan and the run use the same rules.
type pace struct {
	plan.Pace
	s *step.Session
	// changes identifies the edit of the pod spec that each node's restart deploys, by ordinal.
	changes map[int]string
	// passed are the nodes whose successful trial also counts for other nodes with the same edit.
	passed roster.Ordinals
}

func newPace(ctx context.Context, s *step.Session, atOnce operation.AtOnce) *pace {
	dataUnknown := func(c *census.Census, o int) bool {
		result, err := s.Checks(c.Units).Check(ctx, restartcheck.Data, restartcheck.Restart{Ordinal: o, Revision: c.Units.Each[o].Template})
		return err != nil || result.Verdict != restartcheck.OK
	}
	return &pace{Pace: plan.Pace{AtOnce: atOnce, DataUnknown: dataUnknown}, s: s, changes: map[int]string{}}
}

// setTrial sets how long a node's new pod must stay ready. Followers (nodes without a validator) have other
// templates than validators, so they get a separate trial.
func (p *pace) setTrial(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	u, node := c.Units, v.Ordinal
	first := !p.Tried
	if v.Follower() {
		first = !slices.ContainsFunc(p.passed, func(o int) bool { return u.SameSet(o, node) })
	}
	// Within one StatefulSet, minReadySeconds applies to every pod, as in a rolling update.
	if err := restart.SetTrial(ctx, p.s, u, node, t, first); err != nil || t.TrialSeconds == 0 || u.Shared(node) {
		return err
	}
	p.changes[node] = p.changeOf(ctx, u, node, t)
	hasTried := func(o int) bool { return p.changes[o] == p.changes[node] && roster.IsFollower(o) == v.Follower() }
	if p.changes[node] != "" && slices.ContainsFunc(p.passed, hasTried) {
		t.TrialSeconds = 0
	}
	return nil
}

// pass records that the nodes of a batch have restarted successfully.
func (p *pace) pass(batch []census.Validator) {
	p.Pass(batch)
	for _, v := range batch {
		if v.Follower() || plan.ProvesTemplate(v) {
			p.passed = p.passed.And(roster.Ordinals{v.Ordinal})
		}
	}
}

// changeOf returns a key for the edit of the pod spec that a restart deploys. The key is empty if the edit is
// unknown, or does not affect the spec.
func (p *pace) changeOf(ctx context.Context, u *workload.Units, node int, t *v1alpha1.Transition) string {
	from, fromErr := p.s.Checks(u).Template(ctx, node, t.FromRevision)
	to, toErr := p.s.Checks(u).Template(ctx, node, t.ToRevision)
	if fromErr != nil || toErr != nil {
		return ""
	}
	if lines := changedLines(from.Spec, to.Spec); len(lines) > 0 {
		return fmt.Sprint(u.Each[node].MinReadySeconds, lines)
	}
	return ""
}

// changedLines compares two specs as YAML. It returns how often each line was added (positive) or removed
// (negative). Names that differ between StatefulSets occur in both specs, and so do not appear in the result.
func changedLines(from, to corev1.PodSpec) map[string]int {
	counts := map[string]int{}
	for sign, spec := range map[int]corev1.PodSpec{-1: from, 1: to} {
		text, _ := yaml.Marshal(spec) // it was decoded from JSON
		for line := range strings.Lines(string(text)) {
			counts[line] += sign
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
	return counts
}

// preview adds the trial times of the first and the later batches to a plan.
func (p *pace) preview(ctx context.Context, c *census.Census, planned *plan.Plan, transitions map[int]*v1alpha1.Transition) error {
	batches := planned.Batches
	if len(batches) == 0 { // the run first waits for an unavailable validator
		batches = []plan.Batch{{Ordinals: []int{planned.Changes[0].Ordinal}}}
	}
	for i, batch := range batches {
		var nodes []census.Validator
		for _, o := range batch.Ordinals {
			nodes = append(nodes, *c.Get(o))
			if err := p.setTrial(ctx, c, *c.Get(o), transitions[o]); err != nil {
				return err
			}
			longest := &planned.LaterTrialSeconds
			if i == 0 {
				longest = &planned.TrialSeconds
			}
			*longest = max(*longest, transitions[o].TrialSeconds)
		}
		p.pass(nodes)
	}
	return nil
}
