package restart

import (
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file explains a restart that has failed.

// remedy returns the advice for the user when restarts have failed and need manual intervention.
func (g *Runner) remedy(ctx context.Context, ordinals roster.Ordinals, err error) remedy.Advice {
	first, names := ordinals[0], g.s.Order.Names(ordinals)
	t := g.Pending(first)
	var unit workload.Unit
	u, listErr := g.s.Workload.List(ctx)
	if listErr == nil {
		unit = u.Each[first]
	}
	switch {
	case !g.Baselines.Remedy(err).Empty():
		return g.Baselines.Remedy(err)
	case errors.Is(err, errWrongRevision) && unit.GitOps.Tool != "":
		return remedy.New("%s keeps replacing the pod template; %s in Git, then run: %s%s",
			unit.OtherWriter(), remedy.FixTemplate.As("revert the template"), remedy.Roll(names...), g.unjailHint(ordinals))
	case errors.Is(err, errKeyless) && transition.Of(t).ChangesKey:
		return remedy.New("%s, and run: %s", remedy.SupplyNewKey.As("restore the private key of the rotation in the Secret"), remedy.Roll(names...))
	case errors.Is(err, errKeyless) && g.Last != nil && g.Last.Halted(): // a roll and a handover need blocks
		return remedy.New("%s, and run: %s", remedy.RestoreKey.As("restore the private key"), remedy.Recover())
	case errors.Is(err, errKeyless):
		return remedy.New("%s and run %s, or move the key: %s",
			remedy.RestoreKey.As("restore the private key"), remedy.Roll(names...), remedy.Handover(names[0]))
	case len(ordinals.Without(g.unscheduled)) == 0:
		return remedy.New("make a Kubernetes node available for the pod, for example with %s; %s",
			remedy.Kubectl("uncordon NODE"), remedy.Wait.As("reconcile then completes the restart"))
	case workload.FailedPull(unit.Pod) != "":
		return remedy.New("%s; then run: %s%s", workload.PullRemedy(workload.FailedPull(unit.Pod)), remedy.Roll(names...), g.unjailHint(ordinals))
	case census.ExitedDiverged(unit.Pod): // no restart undoes that
		return remedy.New("its app hash differs from the chain's; check its binary and settings, then replace its data: %s",
			remedy.Resync(g.s.Order.Name(first)))
	case g.missedUpgrade(unit.Pod):
		return g.upgradeHint(unit)
	case gate.MovedTag(t, unit.Pod) != "":
		return remedy.New("%s; %s, then run: %s", gate.MovedTag(t, unit.Pod), restoreImage(g.s, first, t, unit.Pod), remedy.Roll(names...))
	}
	return remedy.New("if the chain data is damaged, run %s; otherwise %s, then run: %s%s",
		remedy.Resync(g.s.Order.Name(first)), g.likelyFix(ctx, u, first, unit), remedy.Roll(names...), g.unjailHint(ordinals))
}

// likelyFix returns the advice for a node whose failure has no known cause.
func (g *Runner) likelyFix(ctx context.Context, u *workload.Units, ordinal int, unit workload.Unit) remedy.Advice {
	t, fix := g.Pending(ordinal), remedy.FixNode.As("fix the cause").Advice()
	ranBefore := transition.Of(t).Returns || t.FromRevision == t.ToRevision
	switch {
	case ranBefore && unit.Revision == t.ToRevision && unit.Pod != nil:
		return remedy.New("%s%s", fix, settingsOf(ctx, g.s, u, ordinal))
	case transition.Of(t).Returns:
		return remedy.FixTemplate.As("fix the pod template").Advice()
	}
	return fix
}

// restoreImage returns the advice that gives a node the image from before its restart.
func restoreImage(s *step.Session, ordinal int, t *v1alpha1.Transition, pod *corev1.Pod) remedy.Advice {
	if !strings.Contains(t.Before.ImageID, "@") { // an image that was imported has no digest in a registry
		return remedy.Text("give the tag to the previous image again")
	}
	return remedy.New("return to the previous image with %s",
		remedy.Kubectl("set image %s %s=%s", s.Order.Workload(ordinal).Path(), workload.NodeContainer(pod).Name, t.Before.ImageID).In(s.Network.Namespace))
}

// settingsOf lists the ConfigMaps and Secrets that a pod references. They are the likely cause if a node fails with
// a revision that worked before.
func settingsOf(ctx context.Context, s *step.Session, u *workload.Units, ordinal int) string {
	const most = 5
	pod, err := s.Checks(u).Template(ctx, ordinal, u.Each[ordinal].Revision)
	if err != nil {
		return ""
	}
	var all []string
	for _, kind := range []string{workload.KindConfigMap, workload.KindSecret} {
		names := workload.ReferencedNames(&pod.Spec, kind)
		if len(names) > most {
			names = append(names[:most], "...")
		}
		if len(names) > 0 {
			all = append(all, kind+" "+strings.Join(names, ", "))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return " (the revision ran before, so check " + strings.Join(all, " and ") + ")"
}

// jailed reports whether a validator was jailed when the chain was last read.
func (g *Runner) jailed(ordinal int) bool {
	return g.Last != nil && g.Last.Get(ordinal) != nil && g.Last.Get(ordinal).Record.Status == chain.Jailed
}

// jailStatus describes how close a restarted validator is to being jailed; empty if that is unknown.
func (g *Runner) jailStatus(ordinal int) string {
	switch t := g.Pending(ordinal); {
	case g.jailed(ordinal):
		return " (the chain has jailed it)"
	case t == nil || g.Last == nil:
		return ""
	default:
		return gate.Remaining(t, g.Last.Height)
	}
}

// unjailHint returns the advice to unjail, if the chain has jailed any of the validators.
func (g *Runner) unjailHint(ordinals roster.Ordinals) remedy.Advice {
	if i := slices.IndexFunc(ordinals, g.jailed); i >= 0 {
		return remedy.New("; after the jail period, run: %s", remedy.Unjail(g.s.Order.Name(g.s.Order.ValidatorOf(ordinals[i]))))
	}
	return remedy.None
}

// Symptom returns a verb phrase for how restarted nodes failed, such as "did not sign".
func (g *Runner) Symptom(nodes roster.Ordinals, cause error) string {
	if roster.IsFollower(nodes[0]) || errors.Is(cause, errTrialFailed) || !g.Baselines.Remedy(cause).Empty() {
		return "failed"
	}
	if errors.Is(cause, gate.ErrSignsTooFew) {
		return "signed too few blocks"
	}
	return "did not sign"
}
