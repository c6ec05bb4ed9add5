package recovery

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// withStatefulSet returns the validators whose StatefulSets exist.
func withStatefulSet(u *workload.Units, batch roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(batch), func(o int) bool { return u.Set == nil && u.Each[o].Image == "" })
}

// setImage writes the image of a recovery, if it has one. Where a pending template is left out, it adds
// the image to the running revision, and the units that it returns show that revision's settings.
func (r *recovery) setImage(ctx context.Context, u *workload.Units, batch roster.Ordinals, image string) (*workload.Units, error) {
	unasked, err := upgrade.UnaskedTemplates(ctx, r.s, u, batch, image, true)
	if err != nil || image == "" {
		return u, err
	}
	rest := withStatefulSet(u, batch)
	for o, unit := range u.Each {
		if unit.Image != "" && !unit.Asked {
			rest = rest.And(roster.Ordinals{o}) // a later scale-up needs the image too
		}
	}
	for _, o := range slices.Sorted(maps.Keys(unasked)) {
		if err := r.s.Workload.RestoreWithImage(ctx, o, unasked[o], image, r.s.Change()); err != nil {
			return nil, err
		}
		r.s.Event(ctx, network.Warning, "TemplateReverted", plan.Discarded(u, o, image))
		rest = slices.DeleteFunc(rest, func(other int) bool { return u.SameSet(o, other) })
	}
	if err := r.s.Workload.SetImage(ctx, rest, image, r.s.Change()); err != nil || len(unasked) == 0 {
		return u, err
	}
	return r.Units(ctx)
}

// withdrawTrials restores the proven template of each validator whose pod is on trial, unless a user has
// changed the template as a remedy. That pod would otherwise pass for the running revision, and get the image.
func (r *recovery) withdrawTrials(ctx context.Context, batch roster.Ordinals, image string) error {
	if image == "" || len(network.InTransition(r.s.Network)) == 0 {
		return nil
	}
	u, err := r.Units(ctx)
	if err != nil {
		return err
	}
	unasked, err := upgrade.UnaskedTemplates(ctx, r.s, u, batch, image, true)
	if err != nil {
		return err
	}
	trials := upgrade.OpenTrials(r.s.Network, u)
	for _, o := range batch {
		proven := trials[cmp.Or(unasked[o], u.Each[o].Template)]
		if proven == "" || u.Each[o].Image == image {
			continue
		}
		if err := r.s.Workload.RestoreWithImage(ctx, o, proven, image, r.s.Change()); err != nil {
			return err
		}
		r.s.Event(ctx, network.Warning, "TemplateReverted", plan.Discarded(u, o, image))
	}
	return nil
}
