package upgrade

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file writes the pod templates of an upgrade.

// prepareTemplates writes the image, and makes the previous revision unreachable. A StatefulSet
// of one validator whose node has not halted must keep creating the previous revision.
func (d *deployment) prepareTemplates(ctx context.Context, u *workload.Units, halted roster.Ordinals, first bool) error {
	var images, pins roster.Ordinals
	for _, o := range d.scope {
		unit := u.Each[o]
		if unit.Image == "" || unit.Controller != "" && d.lacksImage(unit, true) { // its StatefulSet is unknown, gone, or an operator's
			continue
		}
		behind := !u.Shared(o) && !halted.Has(o) && d.awaitsHeight(o, unit)
		keepsPrevious := unit.Asked && unit.Current != "" && unit.Override == "" // even with the image in its template
		if d.lacksImage(unit, halted.Has(o)) && (!behind || keepsPrevious) {
			images = append(images, o)
		}
		if !behind && unit.Asked && (halted.Has(o) || plan.NextPredates(d.s.Network, unit) != nil) {
			pins = append(pins, o)
		}
	}
	if err := d.setImage(ctx, u, images, first); err != nil {
		return err
	}
	restored, err := d.revertFailed(ctx, u, halted.Without(images))
	if err != nil {
		return err
	}
	if err := d.clearHaltHeight(ctx, u, images.And(restored)); err != nil {
		return err
	}
	if err := d.revertUntried(ctx, u, pins.Without(images), halted); err != nil {
		return err
	}
	return d.s.Workload.Pin(ctx, pins, d.s.Change())
}

// revertFailed adds the image to the running revision of late nodes whose own StatefulSets have a template
// that has failed since the upgrade. It returns those nodes.
func (d *deployment) revertFailed(ctx context.Context, u *workload.Units, halted roster.Ordinals) (restored roster.Ordinals, _ error) {
	for _, o := range halted {
		if !d.late || d.record.Image == "" || u.Shared(o) || !plan.FailedBefore(d.s.Network, u, roster.Ordinals{o}) {
			continue
		}
		if err := d.s.Workload.RestoreWithImage(ctx, o, u.Each[o].Revision, d.record.Image, d.s.Change()); err != nil {
			return nil, err
		}
		d.s.Event(ctx, network.Warning, "TemplateReverted", plan.Discarded(u, o, d.record.Image))
		restored = append(restored, o)
	}
	return restored, nil
}

// revertUntried reverts the pending templates of StatefulSets that are pinned again after their pods
// were upgraded. The pin would give such a template to every lost pod.
func (d *deployment) revertUntried(ctx context.Context, u *workload.Units, pins, halted roster.Ordinals) error {
	var reverted roster.Ordinals
	for _, o := range pins {
		unit := u.Each[o]
		keeps := slices.ContainsFunc(u.AskedNodes(), func(other int) bool {
			return u.SameSet(o, other) && (halted.Has(other) || reverted.Has(other) || u.Each[other].Revision == unit.Template)
		})
		if keeps || unit.Next == unit.Template || !d.following.Has(o) {
			continue
		}
		if err := d.gate.RevertEdit(ctx, u, o); err != nil {
			return err
		}
		reverted = append(reverted, o)
	}
	return nil
}

// awaitsHeight reports whether a validator's current or next pod still runs the previous binary.
func (d *deployment) awaitsHeight(ordinal int, unit workload.Unit) bool {
	return (unit.Asked || d.stoppedForResync(ordinal, unit)) && !d.pending(ordinal) && (unit.Pod == nil || d.needs(ordinal, unit))
}

// lacksImage reports whether a template must get the upgrade's image. After the upgrade is applied, a
// later image stays, unless a user retries the upgrade for a halted node.
func (d *deployment) lacksImage(unit workload.Unit, halted bool) bool {
	outdated := !d.record.Applied || d.retry && halted || plan.Predates(d.s.Network, unit.Template, unit.Image) != nil
	return d.record.Image != "" && unit.Image != d.record.Image && outdated
}

// setImage adds the image to the running revision where the template has a change from before the halt, or
// one that has failed. The image would otherwise carry that change to every validator at once. A later
// change is the user's remedy.
func (d *deployment) setImage(ctx context.Context, u *workload.Units, ordinals roster.Ordinals, first bool) error {
	seen, rest := map[string]bool{}, slices.Clone(ordinals)
	for _, o := range ordinals {
		template := u.Each[o].Template
		running := plan.RunningRevision(d.s.Network, u, o, d.record.Image)
		running = cmp.Or(d.trials[template], d.trials[running], running)
		if running == "" || seen[template] {
			continue
		}
		seen[template] = true
		unasked, err := d.unasked(ctx, u, o, first)
		if err == nil && unasked {
			var gone bool
			gone, err = cannotStart(ctx, d.s, u, o, running)
			unasked = !gone
		}
		if err == nil && unasked {
			err = d.s.Workload.RestoreWithImage(ctx, o, running, d.record.Image, d.s.Change())
		}
		switch {
		case fault.Is(err, fault.Config): // the chain stays halted without the image
			d.s.Log.Warn("the upgrade deploys the pending pod template, because the running revision is unreadable", "error", step.Line(err))
		case err != nil:
			return err
		case unasked:
			rest = slices.DeleteFunc(rest, func(other int) bool { return u.SameSet(o, other) })
			if first {
				d.s.Event(ctx, network.Warning, "TemplateReverted", plan.Discarded(u, o, d.record.Image))
			}
		}
	}
	return d.s.Workload.SetImage(ctx, rest, d.record.Image, d.s.Change())
}

func (d *deployment) unasked(ctx context.Context, u *workload.Units, ordinal int, first bool) (bool, error) {
	switch template := u.Each[ordinal].Template; {
	case slices.Contains(d.s.Network.Status.FailedRevisions, template), d.trials[template] != "":
		return true, nil
	case !first:
		pinned := !d.record.Applied || plan.NextPredates(d.s.Network, u.Each[ordinal]) != nil // every lost pod then gets the template
		return pinned && slices.Contains(d.record.PreviousRevisions, template), nil
	}
	unasked, err := UnaskedTemplates(ctx, d.s, u, roster.Ordinals{ordinal}, d.record.Image, true)
	return len(unasked) > 0, err
}
