package lock

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// requirements describe which clusters an acquisition must win.
type requirements struct {
	// need is how many member clusters must be won: a majority, or all if the member list is new.
	need int
	// founding is true if this acquisition introduces a new member list.
	founding bool
	// older are the previous member lists. The acquisition must win a majority of each.
	older [][]string
	// retired are the responses of the clusters that are only in the previous lists.
	retired []view
}

// requirementsFor compares this run's list of member clusters with the lists that the lock objects record.
//
// A list is in effect if a majority of its clusters record it. An acquisition records a new list only after it
// has won all clusters of that list and a majority of every previous list. Until then, the objects keep the
// previous list and store the new generation as FoundingGeneration. That state refuses runs with the previous
// list, but does not put the new list into effect.
func (l *Lock) requirementsFor(ctx context.Context, views []view) (requirements, error) {
	required := requirements{need: l.quorum()}
	recorded := 0
	for _, v := range answered(views) {
		if v.lock == nil {
			continue
		}
		s := v.lock.Spec
		switch {
		case len(l.names) == 0 && len(s.Members) > 0:
			return required, fault.New(fault.Config, "acquire lock %s: the lock spans the member clusters %s (generation %d), but this run is configured for a single cluster",
				l.name, strings.Join(s.Members, ", "), s.Generation).Hint("set spec.clusters to the same member list")
		case s.Generation > l.generation:
			return required, fault.New(fault.Config, "acquire lock %s: this run's member list (%s) is generation %d, but cluster %s has generation %d (%s)",
				l.name, strings.Join(l.names, ", "), l.generation, v.m.name, s.Generation, strings.Join(s.Members, ", ")).
				Hint("update spec.clusters to the newer member list")
		case s.FoundingGeneration > l.generation:
			return required, fault.New(fault.Config, "acquire lock %s: generation %d of the member list is being introduced in cluster %s, but this run's list (%s) is generation %d",
				l.name, s.FoundingGeneration, v.m.name, cmp.Or(strings.Join(l.names, ", "), "single cluster"), l.generation).
				Hint("update spec.clusters to the newer member list")
		case s.Generation == l.generation && !slices.Equal(s.Members, l.names):
			return required, fault.New(fault.Config, "acquire lock %s: this run's member list (%s) differs from the list in cluster %s for generation %d (%s)",
				l.name, strings.Join(l.names, ", "), v.m.name, l.generation, strings.Join(s.Members, ", ")).
				Hint("increase spec.clusters.generation when you change the list")
		case s.Generation == l.generation:
			recorded++
		case len(s.Members) > 0:
			required.older = append(required.older, s.Members)
		case s.Token > 0: // the cluster had a single-cluster lock
			required.older = append(required.older, []string{v.m.name})
		}
	}
	if len(l.names) == 0 || recorded >= l.quorum() {
		required.older = nil
		return required, nil
	}
	err := l.requireNewList(ctx, views, &required)
	return required, err
}

// requireNewList adds the requirements for the first acquisition with a new member list. It needs every
// cluster of the list, so that no previous list is overlooked. It also needs a majority of each previous list,
// so that a run with such a list can never hold the lock again.
func (l *Lock) requireNewList(ctx context.Context, views []view, required *requirements) error {
	required.founding, required.need = true, len(l.members)
	for _, v := range views {
		if v.err != nil {
			return fault.New(fault.CodeOf(v.err), "acquire lock %s: the member list %s (generation %d) is new, so all of its clusters must respond once: %w",
				l.name, strings.Join(l.names, ", "), l.generation, v.err)
		}
	}
	var leaving []*member
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(required.older...)))) {
		if slices.Contains(l.names, name) {
			continue
		}
		i := slices.IndexFunc(l.retired, func(m *member) bool { return m.name == name })
		if i < 0 {
			return fault.New(fault.Config, "acquire lock %s: cluster %s is leaving the member list, but this run has no credentials for it", l.name, name).
				Hint("keep the cluster in the member clusters' kubeconfig until the first run with the new list has acquired the lock")
		}
		leaving = append(leaving, l.retired[i])
	}
	if len(leaving) > 0 {
		required.retired = l.readAll(ctx, leaving)
	}
	return nil
}

// coversOlderLists reports whether the claims can take a majority of every previous member list.
func (required requirements) coversOlderLists(claims []claim) bool {
	for _, list := range required.older {
		n := 0
		for _, c := range claims {
			if c.take && c.err == nil && slices.Contains(list, c.m.name) {
				n++
			}
		}
		if n < kube.Majority(len(list)) {
			return false
		}
	}
	return true
}
