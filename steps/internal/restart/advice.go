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

// This file builds the advice that tells a user what to do after a restart has failed. A transition is the record of
// the unfinished restart in the ValidatorNetwork's status.

// failureAdvice returns the advice for the user when restarts have failed and need manual intervention.
func (r *Runner) remedy(ctx context.Context, ordinals roster.Ordinals, err error) remedy.Advice {
	firstOrdinal, names := ordinals[0], r.s.Order.Names(ordinals)
	record := r.Pending(firstOrdinal)
	var unit workload.Unit
	units, listErr := r.s.Workload.List(ctx)
	if listErr == nil {
		unit = units.Each[firstOrdinal]
	}
	switch {
	case !r.Baselines.Remedy(err).Empty():
		return r.Baselines.Remedy(err)
	case errors.Is(err, errWrongRevision) && unit.GitOps.Tool != "":
		return remedy.New("%s keeps replacing the pod template; %s in Git, then run: %s%s",
			unit.OtherWriter(), remedy.FixTemplate.As("revert the template"), remedy.Roll(names...), r.unjailHint(ordinals))
	case errors.Is(err, errKeyless) && transition.Of(record).ChangesKey:
		return remedy.New("%s, and run: %s", remedy.SupplyNewKey.As("restore the private key of the rotation in the Secret"),
			remedy.Roll(names...))
	case errors.Is(err, errKeyless) && r.Last != nil && r.Last.Halted(): // a rolling restart and a key handover both need a running chain
		return remedy.New("%s, and run: %s", remedy.RestoreKey.As("restore the private key"), remedy.Recover())
	case errors.Is(err, errKeyless):
		return remedy.New("%s and run %s, or move the key: %s",
			remedy.RestoreKey.As("restore the private key"), remedy.Roll(names...), remedy.Handover(names[0]))
	case len(ordinals.Without(r.unscheduled)) == 0:
		return remedy.New("make a Kubernetes node available for the pod, for example with %s; %s",
			remedy.Kubectl("uncordon NODE"), remedy.Wait.As("reconcile then completes the restart"))
	case workload.FailedPull(unit.Pod) != "":
		return remedy.New("%s; then run: %s%s", workload.PullRemedy(workload.FailedPull(unit.Pod)), remedy.Roll(names...),
			r.unjailHint(ordinals))
	case census.ExitedDiverged(unit.Pod): // no restart fixes a wrong app hash
		return remedy.New("its app hash differs from the chain's; check its binary and settings, then replace its data: %s",
			remedy.Resync(r.s.Order.Name(firstOrdinal)))
	case r.missedUpgrade(unit.Pod):
		return r.upgradeHint(unit)
	case gate.MovedTag(record, unit.Pod) != "":
		return remedy.New("%s; %s, then run: %s", gate.MovedTag(record, unit.Pod),
			restoreImage(r.s, firstOrdinal, record, unit.Pod), remedy.Roll(names...))
	}
	return remedy.New("if the chain data is damaged, run %s; otherwise %s, then run: %s%s",
		remedy.Resync(r.s.Order.Name(firstOrdinal)), r.likelyFix(ctx, units, firstOrdinal, unit),
		remedy.Roll(names...), r.unjailHint(ordinals))
}

// adviceForUnknownCause returns the advice for a node whose failure has no known cause.
func (r *Runner) likelyFix(ctx context.Context, units *workload.Units, ordinal int, unit workload.Unit) remedy.Advice {
	record, genericAdvice := r.Pending(ordinal), remedy.FixNode.As("fix the cause").Advice()
	ranBefore := transition.Of(record).Returns || record.FromRevision == record.ToRevision
	switch {
	case ranBefore && unit.Revision == record.ToRevision && unit.Pod != nil:
		return remedy.New("%s%s", genericAdvice, settingsOf(ctx, r.s, units, ordinal))
	case transition.Of(record).Returns:
		return remedy.FixTemplate.As("fix the pod template").Advice()
	}
	return genericAdvice
}

// restoreImageAdvice returns the advice that gives a node the image from before its restart.
func restoreImage(session *step.Session, ordinal int, record *v1alpha1.Transition, pod *corev1.Pod) remedy.Advice {
	if !strings.Contains(record.Before.ImageID, "@") { // an image that was imported has no digest in a registry
		return remedy.Text("give the tag to the previous image again")
	}
	return remedy.New("return to the previous image with %s",
		remedy.Kubectl("set image %s %s=%s", session.Order.Workload(ordinal).Path(), workload.NodeContainer(pod).Name,
			record.Before.ImageID).In(session.Network.Namespace))
}

// describeReferencedSettings lists the ConfigMaps and Secrets that a pod references. They are the likely cause if a
// node fails with a revision that worked before.
func settingsOf(ctx context.Context, session *step.Session, units *workload.Units, ordinal int) string {
	const maxNames = 5
	pod, err := session.Checks(units).Template(ctx, ordinal, units.Each[ordinal].Revision)
	if err != nil {
		return ""
	}
	var lists []string
	for _, kind := range []string{workload.KindConfigMap, workload.KindSecret} {
		names := workload.ReferencedNames(&pod.Spec, kind)
		if len(names) > maxNames {
			names = append(names[:maxNames], "...")
		}
		if len(names) > 0 {
			lists = append(lists, kind+" "+strings.Join(names, ", "))
		}
	}
	if len(lists) == 0 {
		return ""
	}
	return " (the revision ran before, so check " + strings.Join(lists, " and ") + ")"
}

// isJailed reports whether a validator was jailed when the chain was last read.
func (r *Runner) jailed(ordinal int) bool {
	return r.Last != nil && r.Last.Get(ordinal) != nil && r.Last.Get(ordinal).Record.Status == chain.Jailed
}

// jailStatus describes how close a restarted validator is to being jailed; empty if that is unknown.
func (r *Runner) jailStatus(ordinal int) string {
	switch record := r.Pending(ordinal); {
	case r.jailed(ordinal):
		return " (the chain has jailed it)"
	case record == nil || r.Last == nil:
		return ""
	default:
		return gate.Remaining(record, r.Last.Height)
	}
}

// unjailAdvice returns the advice to unjail, if the chain has jailed any of the validators.
func (r *Runner) unjailHint(ordinals roster.Ordinals) remedy.Advice {
	if i := slices.IndexFunc(ordinals, r.jailed); i >= 0 {
		return remedy.New("; after the jail period, run: %s",
			remedy.Unjail(r.s.Order.Name(r.s.Order.ValidatorOf(ordinals[i]))))
	}
	return remedy.None
}

// DescribeFailure returns a verb phrase for how restarted nodes failed, such as "did not sign".
func (r *Runner) Symptom(nodes roster.Ordinals, cause error) string {
	if roster.IsFollower(nodes[0]) || errors.Is(cause, errTrialFailed) || !r.Baselines.Remedy(cause).Empty() {
		return "failed"
	}
	if errors.Is(cause, gate.ErrSignsTooFew) {
		return "signed too few blocks"
	}
	return "did not sign"
}
