package lock

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// terms are what an acquisition needs beyond free locks.
type terms struct {
	// need is how many members must be won: a majority, or all of them when the
	// list is new to the clusters.
	need int
	// founding is true when the list is new to the clusters.
	founding bool
	// older member lists, a majority of each of which must be ours to end.
	older [][]string
	// retired clusters of the older lists.
	retired []view
}

// termsFor compares the member list of this run with the lists that the
// locks record. A list in force is recorded by a majority of its clusters: the
// acquisition that won all of them, and a majority of every older list, wrote so
// afterwards. Until then they record the older list and the generation that is
// being founded, which is enough to refuse the runs of the older one, and not
// enough for the new one.
func (l *Lock) termsFor(ctx context.Context, views []view) (terms, error) {
	p := terms{need: l.quorum()}
	recorded := 0
	for _, v := range answered(views) {
		if v.lock == nil {
			continue
		}
		s := v.lock.Spec
		switch {
		case len(l.names) == 0 && len(s.Members) > 0:
			return p, fault.New(fault.Config, "acquire lock %s: the lock spans the member clusters %s (generation %d), but this run is configured for a single cluster",
				l.name, strings.Join(s.Members, ", "), s.Generation).Hint("set spec.clusters to the same member list")
		case s.Generation > l.generation:
			return p, fault.New(fault.Config, "acquire lock %s: this run's member list (%s) is generation %d, but cluster %s has generation %d (%s)",
				l.name, strings.Join(l.names, ", "), l.generation, v.m.name, s.Generation, strings.Join(s.Members, ", ")).
				Hint("update spec.clusters to the newer member list")
		case s.FoundingGeneration > l.generation:
			return p, fault.New(fault.Config, "acquire lock %s: generation %d of the member list is being introduced in cluster %s, but this run's list (%s) is generation %d",
				l.name, s.FoundingGeneration, v.m.name, cmp.Or(strings.Join(l.names, ", "), "single cluster"), l.generation).
				Hint("update spec.clusters to the newer member list")
		case s.Generation == l.generation && !slices.Equal(s.Members, l.names):
			return p, fault.New(fault.Config, "acquire lock %s: this run's member list (%s) differs from the list in cluster %s for generation %d (%s)",
				l.name, strings.Join(l.names, ", "), v.m.name, l.generation, strings.Join(s.Members, ", ")).
				Hint("increase spec.clusters.generation when you change the list")
		case s.Generation == l.generation:
			recorded++
		case len(s.Members) > 0:
			p.older = append(p.older, s.Members)
		case s.Token > 0: // was a lock of its own
			p.older = append(p.older, []string{v.m.name})
		}
	}
	if len(l.names) == 0 || recorded >= l.quorum() {
		p.older = nil
		return p, nil
	}
	err := l.found(ctx, views, &p)
	return p, err
}

// found adds what the first acquisition of a new member list needs: every
// cluster of it, so that no older list is overlooked, and a majority of each
// older list, so that no run with that list holds the lock now or ever again.
func (l *Lock) found(ctx context.Context, views []view, p *terms) error {
	p.founding, p.need = true, len(l.members)
	for _, v := range views {
		if v.err != nil {
			return fault.New(fault.CodeOf(v.err), "acquire lock %s: the member list %s (generation %d) is new, so all of its clusters must respond once: %w",
				l.name, strings.Join(l.names, ", "), l.generation, v.err)
		}
	}
	var leaving []*member
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.older...)))) {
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
		p.retired = l.readAll(ctx, leaving)
	}
	return nil
}

// outvoted reports whether the claims take a majority of every older list.
func (p terms) outvoted(claims []claim) bool {
	for _, list := range p.older {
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
