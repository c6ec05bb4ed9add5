package census

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file lists the reasons why a chain node may not work, each with its detection and its advice. The input is the
// node's pod, or a Census.

// Rule describes one reason why a chain node does not work: how to detect it, and how to fix it.
type Rule struct {
	Reason diag.Reason
	// DetectInPod returns a message if the pod shows this reason, and "" otherwise. It is nil for a reason that a pod
	// cannot show.
	DetectInPod func(p *corev1.Pod, now time.Time) string
	// DetectInChainNode returns a message if the RPC status of the chain node in a ready pod shows this reason, and
	// "" otherwise. It may be nil.
	DetectInChainNode func(*Census, Validator) string
	// Recommend returns the advice for a chain node that has this reason.
	Recommend func(FindingSubject) Recommendation
}

// Rules are in order of precedence: the first reason that is detected is reported. A rule without a detection
// function only supplies the advice; Census.Health or Census.KeyFinding detects its reason.
var Rules = []Rule{
	{Reason: ReasonPodOverdue, DetectInPod: describeOverduePod, Recommend: recommendFencingLostNode},
	{Reason: ReasonNodeLost, Recommend: recommendFencingLostNode, DetectInPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(workload.IsKubernetesNodeLost(p), "Kubernetes node "+p.Spec.NodeName+" of pod "+p.Name+" does not respond")
	}},
	{Reason: ReasonPodCrashing, Recommend: recommendReadingCrashLog, DetectInPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(workload.IsCrashLooping(p), workload.StartupProblem(p))
	}},
	{Reason: ReasonPodStuck, Recommend: recommendInspectingPod, DetectInPod: func(p *corev1.Pod, _ time.Time) string {
		return workload.StartupProblem(p)
	}},
	{Reason: ReasonPodMissing, Recommend: recommendInspectingWorkload},
	{Reason: ReasonPodTerminating, Recommend: recommendInspectingPod, DetectInPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(p.DeletionTimestamp != nil, podWithLocation(p)+" is terminating")
	}},
	{Reason: ReasonPodNotReady, Recommend: recommendInspectingPod, DetectInPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(!workload.IsReady(p), podWithLocation(p)+" is not ready")
	}},
	{Reason: ReasonClusterUnknown, Recommend: func(s FindingSubject) Recommendation {
		return s.recommendKubectl("check the cluster's API server", "get --raw /readyz")
	}},

	{Reason: ReasonDiverged, Recommend: recommendReplacingData},
	{Reason: ReasonStuck, Recommend: recommendReadingLog},
	{Reason: ReasonNodeUnreachable, Recommend: recommendReadingLog, DetectInChainNode: func(_ *Census, v Validator) string {
		return textIf(v.NodeErr != nil, podIsReady+", but its RPC endpoint does not respond")
	}},
	{Reason: ReasonWrongKey, Recommend: recommendReadingLog, DetectInChainNode: func(c *Census, v Validator) string {
		syncProblem := c.whyUnsynced(v)
		return textIf(syncProblem != "" && !v.IsFollower() && !v.Node.MightUseKey(v.Identity.Address), "the node "+syncProblem)
	}},
	{Reason: ReasonNoPeers, Recommend: recommendReadingLog, DetectInChainNode: func(c *Census, v Validator) string {
		if c.whyUnsynced(v) == "" || !c.isIsolated(&v) {
			return ""
		}
		return podIsReady + ", but the node has no peers" + c.whyIsolated(v)
	}},
	{Reason: ReasonNotSynced, Recommend: recommendReadingLog, DetectInChainNode: func(c *Census, v Validator) string {
		return textIf(c.whyUnsynced(v) != "", podIsReady+", but the node is not synced")
	}},
	{Reason: ReasonNotSigning, Recommend: recommendReadingLog},
	{Reason: ReasonMissesBlocks, Recommend: func(s FindingSubject) Recommendation {
		return s.recommendKubectl("check the node's CPU, disk and latency to its peers and signer; start with the log", "logs "+s.podName())
	}},
	{Reason: ReasonKeyMismatch, Recommend: recommendKeyRestore},

	{Reason: ReasonJailed, Recommend: func(s FindingSubject) Recommendation {
		return Recommendation{remedy.Text("fix the cause, then run"), remedy.Unjail(s.Layout.Name(s.Layout.ValidatorOf(s.Ordinal)))}
	}},
	{Reason: ReasonTombstoned, Recommend: func(s FindingSubject) Recommendation {
		return Recommendation{remedy.Text("stop the other signer, then run"), remedy.Replace(s.Layout.Name(s.Layout.ValidatorOf(s.Ordinal)))}
	}},
	{Reason: ReasonOtherChain, Recommend: func(s FindingSubject) Recommendation { return recommendRemovingFollower(s, "correct its RPC address") }},
	{Reason: ReasonHasStake, Recommend: func(s FindingSubject) Recommendation {
		const advice = "if another node has that key, stop this node now; otherwise remove its entry from spec.workload.followers (%s), then run"
		return Recommendation{remedy.New(advice, edit.Network(s.Network)), remedy.Adopt()}
	}},
}

// podIsReady begins the messages about a chain node that fails although its pod shows no problem.
const podIsReady = "the pod is ready"

func textIf(condition bool, message string) string {
	if !condition {
		return ""
	}
	return message
}

func podWithLocation(pod *corev1.Pod) string {
	return "pod " + pod.Name + textIf(pod.Spec.NodeName != "", " on Kubernetes node "+pod.Spec.NodeName)
}

// deletionSlack is how long a kubelet may take to remove a pod after its grace period.
const deletionSlack = 30 * time.Second

func describeOverduePod(pod *corev1.Pod, now time.Time) string {
	if pod.DeletionTimestamp == nil || now.Sub(pod.DeletionTimestamp.Time) <= deletionSlack {
		return ""
	}
	return podWithLocation(pod) + " is past its deletion time " + pod.DeletionTimestamp.UTC().Format(time.RFC3339) +
		textIf(workload.IsKubernetesNodeLost(pod), ", and that node does not respond")
}

// whyUnsynced returns why a chain node is not synced. It is empty if the node is synced, or does not respond.
func (c *Census) whyUnsynced(validator Validator) string {
	synced, reason := c.IsSynced(&validator)
	return textIf(validator.Node != nil && !synced, reason)
}

// recommendFencingLostNode returns the advice for a pod that may still be running on an unreachable Kubernetes node.
func recommendFencingLostNode(subject FindingSubject) Recommendation {
	return Recommendation{Advice: workload.LostNodeAdvice(subject.Pod)}
}

func recommendInspectingPod(subject FindingSubject) Recommendation {
	return subject.recommendKubectl("inspect the pod", "describe pod "+subject.podName())
}

func recommendReadingLog(subject FindingSubject) Recommendation {
	return addResyncForFollower(subject, subject.recommendKubectl("check the log", "logs "+subject.podName()))
}

func recommendReadingCrashLog(subject FindingSubject) Recommendation {
	container := ""
	for _, c := range subject.Pod.Status.InitContainerStatuses {
		container = cmp.Or(container, textIf(!c.Ready && c.RestartCount > 0, " -c "+c.Name))
	}
	return addResyncForFollower(subject, subject.recommendKubectl("check the log", "logs "+subject.podName()+container+" --previous"))
}

// addResyncForFollower adds the suggestion to replace a follower's chain data. That is always safe for a follower,
// which has no priv_validator_state.json to lose.
func addResyncForFollower(subject FindingSubject, base Recommendation) Recommendation {
	if !roster.IsFollower(subject.Ordinal) {
		return base
	}
	return Recommendation{remedy.New("%s (%s); if the data is damaged, run", base.Advice, base.Command), remedy.Resync(subject.name())}
}

func recommendInspectingWorkload(subject FindingSubject) Recommendation {
	const purpose = "if Kubernetes does not recreate the pod, find the cause"
	switch w := subject.Layout.Workload(subject.Ordinal); {
	case roster.IsFollower(subject.Ordinal):
		return recommendRemovingFollower(subject, "start it")
	case subject.Layout.LacksPodTemplate(subject.Ordinal):
		return subject.recommendKubectl(purpose, "events --types=Warning")
	default:
		return subject.recommendKubectl(purpose, "describe "+w.Resource()+" "+w.Name)
	}
}

func recommendRemovingFollower(subject FindingSubject, alternative string) Recommendation {
	// A follower is usually also in spec.chain.witnesses, the RPC nodes that Rollcall queries to confirm the chain's state.
	return Recommendation{remedy.Text(alternative + ", or remove it from spec.workload.followers and spec.chain.witnesses"),
		edit.Network(subject.Network)}
}

func recommendReplacingData(subject FindingSubject) Recommendation {
	if subject.Halted { // on a halted chain, no later block shows which app hash is correct
		return recommendHaltDiagnosis
	}
	return Recommendation{remedy.Text("compare its binary and settings with the other nodes', then replace its data"), remedy.Resync(subject.name())}
}
