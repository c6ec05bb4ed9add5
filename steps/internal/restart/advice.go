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

// This file builds the advice that tells a user what to do after a restart has failed.

// failureAdvice returns the advice for the user when restarts have failed and need manual intervention.
func (r *Runner) failureAdvice(ctx context.Context, ordinals roster.Ordinals, err error) remedy.Advice {
	firstOrdinal, names := ordinals[0], r.session.Layout.Names(ordinals)
	record := r.PendingTransition(firstOrdinal)
	var nodeState workload.NodeState
	var haltedByOthers haltedByOthersError
	nodeStates, listErr := r.session.Workload.List(ctx)
	if listErr == nil {
		nodeState = nodeStates.ByOrdinal[firstOrdinal]
	}
	switch {
	case !r.Baselines.AdviceFor(err).IsEmpty():
		return r.Baselines.AdviceFor(err)
	case errors.Is(err, errWrongRevision) && nodeState.GitOps.Tool != "":
		return remedy.New("%s keeps replacing the pod template; %s in Git, then run: %s%s",
			nodeState.DescribeOtherWriter(), remedy.FixTemplate.WithText("revert the template"), remedy.Roll(names...), r.unjailAdvice(ordinals))
	case errors.Is(err, errPrivateKeyMissing) && transition.TraitsOf(record).ChangesKey:
		return remedy.New("%s, and run: %s", remedy.SupplyNewKey.WithText("restore the private key of the rotation in the Secret"),
			remedy.Roll(names...))
	// On a halted chain, advise a recovery, because a rolling restart and a key handover both need a running chain.
	case errors.Is(err, errPrivateKeyMissing) && r.LastCensus != nil && r.LastCensus.IsHalted():
		return remedy.New("%s, and run: %s", remedy.RestoreKey.WithText("restore the private key"), remedy.Recover())
	case errors.Is(err, errPrivateKeyMissing):
		return remedy.New("%s and run %s, or move the key: %s",
			remedy.RestoreKey.WithText("restore the private key"), remedy.Roll(names...), remedy.Handover(names[0]))
	case len(ordinals.Without(r.unscheduledNodes)) == 0:
		return remedy.New("make a Kubernetes node available for the pod, for example with %s; %s",
			remedy.Kubectl("uncordon NODE"), remedy.Wait.WithText("reconcile then completes the restart"))
	case workload.UnpullableImage(nodeState.Pod) != "":
		return remedy.New("%s; then run: %s%s", workload.PullFailureAdvice(workload.UnpullableImage(nodeState.Pod)), remedy.Roll(names...),
			r.unjailAdvice(ordinals))
	case census.ExitedWithWrongAppHash(nodeState.Pod): // no restart fixes a wrong app hash
		return remedy.New("its app hash differs from the chain's; check its binary and settings, then replace its data: %s",
			remedy.Resync(r.session.Layout.Name(firstOrdinal)))
	case r.hasMissedUpgrade(nodeState.Pod, record):
		return r.upgradeAdvice(nodeState)
	case gate.DescribeMovedTag(record, nodeState.Pod) != "":
		return remedy.New("%s; %s, then run: %s", gate.DescribeMovedTag(record, nodeState.Pod),
			restoreImageAdvice(r.session, firstOrdinal, record, nodeState.Pod), remedy.Roll(names...))
	case errors.As(err, &haltedByOthers):
		return haltedByOthers.advice
	}
	return remedy.New("if the chain data is damaged, run %s; otherwise %s, then run: %s%s",
		remedy.Resync(r.session.Layout.Name(firstOrdinal)), r.adviceForUnknownCause(ctx, nodeStates, firstOrdinal, nodeState),
		remedy.Roll(names...), r.unjailAdvice(ordinals))
}

// adviceForUnknownCause returns the advice for a node whose failure has no known cause.
func (r *Runner) adviceForUnknownCause(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, nodeState workload.NodeState) remedy.Advice {
	record, genericAdvice := r.PendingTransition(ordinal), remedy.FixNode.WithText("fix the cause").Advice()
	revisionRanBefore := transition.TraitsOf(record).IsRollback || record.FromRevision == record.ToRevision
	switch {
	case revisionRanBefore && nodeState.PodRevision == record.ToRevision && nodeState.Pod != nil:
		return remedy.New("%s%s", genericAdvice, describeReferencedSettings(ctx, r.session, nodeStates, ordinal))
	case transition.TraitsOf(record).IsRollback:
		return remedy.FixTemplate.WithText("fix the pod template").Advice()
	}
	return genericAdvice
}

// restoreImageAdvice returns the advice that gives a node the image from before its restart.
func restoreImageAdvice(session *step.Session, ordinal int, record *v1alpha1.Transition, pod *corev1.Pod) remedy.Advice {
	if !strings.Contains(record.Before.ImageID, "@") { // an image that was loaded directly onto the Kubernetes node has no registry digest
		return remedy.Text("give the tag to the previous image again")
	}
	return remedy.New("return to the previous image with %s",
		remedy.Kubectl("set image %s %s=%s", session.Layout.Workload(ordinal).Path(), workload.NodeContainer(pod).Name,
			record.Before.ImageID).InNamespace(session.Network.Namespace))
}

// describeReferencedSettings lists the ConfigMaps and Secrets that a pod references. They are the likely cause if a
// node fails with a revision that worked before.
func describeReferencedSettings(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, ordinal int) string {
	const maxNames = 5
	pod, err := session.RestartChecker(nodeStates).PodFromRevision(ctx, ordinal, nodeStates.ByOrdinal[ordinal].PodRevision)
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
func (r *Runner) isJailed(ordinal int) bool {
	return r.LastCensus != nil && r.LastCensus.Get(ordinal) != nil && r.LastCensus.Get(ordinal).StakingRecord.Status == chain.Jailed
}

// jailStatus describes how close a restarted validator is to being jailed; empty if that is unknown.
func (r *Runner) jailStatus(ordinal int) string {
	switch record := r.PendingTransition(ordinal); {
	case r.isJailed(ordinal):
		return " (the chain has jailed it)"
	case record == nil || r.LastCensus == nil:
		return ""
	default:
		return gate.JailCountdownSuffix(record, r.LastCensus.Height)
	}
}

// unjailAdvice returns the advice to unjail, if the chain has jailed any of the validators.
func (r *Runner) unjailAdvice(ordinals roster.Ordinals) remedy.Advice {
	if i := slices.IndexFunc(ordinals, r.isJailed); i >= 0 {
		return remedy.New("; after the jail period, run: %s",
			remedy.Unjail(r.session.Layout.Name(r.session.Layout.ValidatorOf(ordinals[i]))))
	}
	return remedy.None
}

// DescribeFailure returns a verb phrase for how restarted nodes failed, such as "did not sign".
func (r *Runner) DescribeFailure(nodes roster.Ordinals, cause error) string {
	if roster.IsFollower(nodes[0]) || errors.Is(cause, errTrialFailed) || !r.Baselines.AdviceFor(cause).IsEmpty() {
		return "failed"
	}
	if errors.Is(cause, gate.ErrSignsTooFew) {
		return "signed too few blocks"
	}
	return "did not sign"
}
