package census

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file lists the reasons why a chain node may not work, each with its detection and its advice. The input is the
// node's pod, or a Census (the observed state of the pods and the chain). A follower is a non-validator node, such as
// a sentry.

// Rule describes one reason why a node does not work: how to detect it, and how to fix it.
type Rule struct {
	Reason Reason
	// DetectInPod returns a message if the pod shows this reason, and "" otherwise. It is nil for a reason that a pod
	// cannot show.
	InPod func(p *corev1.Pod, now time.Time) string
	// DetectInChainNode returns a message if the RPC status of the chain node in a ready pod shows this reason, and
	// "" otherwise. It may be nil.
	InNode func(*Census, Validator) string
	Fix    func(Subject) Fix
}

// Rules are in order of precedence: the first reason that is detected is reported. A rule without a detection
// function only supplies the advice; Census.Health or Census.KeyFinding detects its reason.
var Rules = []Rule{
	{Reason: ReasonPodOverdue, InPod: overdue, Fix: fenceLostNode},
	{Reason: ReasonNodeLost, Fix: fenceLostNode, InPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(workload.NodeLost(p), "Kubernetes node "+p.Spec.NodeName+" of pod "+p.Name+" does not respond")
	}},
	{Reason: ReasonPodCrashing, Fix: readCrashLog, InPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(workload.CrashLooping(p), workload.Trouble(p))
	}},
	{Reason: ReasonPodStuck, Fix: inspectPod, InPod: func(p *corev1.Pod,
		_ time.Time) string {
		return workload.Trouble(p)
	}},
	{Reason: ReasonPodMissing, Fix: inspectWorkload},
	{Reason: ReasonPodTerminating, Fix: inspectPod, InPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(p.DeletionTimestamp != nil, placedPod(p)+" is terminating")
	}},
	{Reason: ReasonPodNotReady, Fix: inspectPod, InPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(!workload.Ready(p), placedPod(p)+" is not ready")
	}},
	{Reason: ReasonClusterUnknown, Fix: func(s Subject) Fix { return s.kubectl("check the cluster's API server", "get --raw /readyz") }},

	{Reason: ReasonDiverged, Fix: replaceData},
	{Reason: ReasonStuck, Fix: readLog},
	{Reason: ReasonNodeUnreachable, Fix: readLog, InNode: func(_ *Census, v Validator) string {
		return textIf(v.NodeErr != nil, podIsReady+", but its RPC endpoint does not respond")
	}},
	{Reason: ReasonWrongKey, Fix: readLog, InNode: func(c *Census, v Validator) string {
		syncProblem := c.unsynced(v)
		return textIf(syncProblem != "" && !v.Follower() && !v.Node.Runs(v.Identity.Address), "the node "+syncProblem)
	}},
	{Reason: ReasonNoPeers, Fix: readLog, InNode: func(c *Census, v Validator) string {
		if c.unsynced(v) == "" || !c.isolated(&v) {
			return ""
		}
		return podIsReady + ", but the node has no peers" + c.whyIsolated(v)
	}},
	{Reason: ReasonNotSynced, Fix: readLog, InNode: func(c *Census, v Validator) string {
		return textIf(c.unsynced(v) != "", podIsReady+", but the node is not synced")
	}},
	{Reason: ReasonSilent, Fix: readLog},
	{Reason: ReasonMissesBlocks, Fix: func(s Subject) Fix {
		return s.kubectl("check the node's CPU, disk and latency to its peers and signer; start with the log", "logs "+s.podName())
	}},
	{Reason: ReasonKeyMismatch, Fix: restoreKey},

	{Reason: ReasonJailed, Fix: func(s Subject) Fix {
		return Fix{remedy.Text("fix the cause, then run"), remedy.Unjail(s.Order.Name(s.Order.ValidatorOf(s.Ordinal)))}
	}},
	{Reason: ReasonTombstoned, Fix: func(s Subject) Fix {
		return Fix{remedy.Text("stop the other signer, then run"), remedy.Replace(s.Order.Name(s.Order.ValidatorOf(s.Ordinal)))}
	}},
	{Reason: ReasonOtherChain, Fix: func(s Subject) Fix { return removeFollower(s, "correct its RPC address") }},
	{Reason: ReasonHasStake, Fix: func(s Subject) Fix {
		const advice = "if another node has that key, stop this node now; otherwise remove its entry from spec.workload.followers (%s), then run"
		return Fix{remedy.New(advice, edit.Network(s.Network)), remedy.Adopt()}
	}},
}

const podIsReady = "the pod is ready"

func textIf(condition bool, message string) string {
	if !condition {
		return ""
	}
	return message
}

func placedPod(pod *corev1.Pod) string {
	return "pod " + pod.Name + textIf(pod.Spec.NodeName != "", " on Kubernetes node "+pod.Spec.NodeName)
}

// deletionSlack is how long a kubelet may take to remove a pod after its grace period.
const deletionSlack = 30 * time.Second

func overdue(pod *corev1.Pod, now time.Time) string {
	if pod.DeletionTimestamp == nil || now.Sub(pod.DeletionTimestamp.Time) <= deletionSlack {
		return ""
	}
	return placedPod(pod) + " is past its deletion time " + pod.DeletionTimestamp.UTC().Format(time.RFC3339) +
		textIf(workload.NodeLost(pod), ", and that node does not respond")
}

// whyUnsynced returns why a node that responds is not synced; otherwise it is empty.
func (c *Census) unsynced(validator Validator) string {
	synced, reason := c.Synced(&validator)
	return textIf(validator.Node != nil && !synced, reason)
}

func fenceLostNode(subject Subject) Fix { return Fix{Remedy: workload.LostNodeAdvice(subject.Pod)} }

func inspectPod(subject Subject) Fix {
	return subject.kubectl("inspect the pod", "describe pod "+subject.podName())
}

func readLog(subject Subject) Fix {
	return orResync(subject, subject.kubectl("check the log", "logs "+subject.podName()))
}

func readCrashLog(subject Subject) Fix {
	container := ""
	for _, c := range subject.Pod.Status.InitContainerStatuses {
		container = cmp.Or(container, textIf(!c.Ready && c.RestartCount > 0, " -c "+c.Name))
	}
	return orResync(subject, subject.kubectl("check the log", "logs "+subject.podName()+container+" --previous"))
}

// addResyncForFollower adds the suggestion to replace a follower's chain data. That is always safe for a follower,
// which has no priv_validator_state.json to lose.
func orResync(subject Subject, base Fix) Fix {
	if !roster.IsFollower(subject.Ordinal) {
		return base
	}
	return Fix{remedy.New("%s (%s); if the data is damaged, run", base.Remedy, base.Command), remedy.Resync(subject.name())}
}

func inspectWorkload(subject Subject) Fix {
	const purpose = "if Kubernetes does not recreate the pod, find the cause"
	switch w := subject.Order.Workload(subject.Ordinal); {
	case roster.IsFollower(subject.Ordinal):
		return removeFollower(subject, "start it")
	case subject.Order.Uneditable(subject.Ordinal):
		return subject.kubectl(purpose, "events --types=Warning")
	default:
		return subject.kubectl(purpose, "describe "+w.Resource()+" "+w.Name)
	}
}

func removeFollower(subject Subject, alternative string) Fix {
	return Fix{remedy.Text(alternative + ", or remove it from spec.workload.followers and spec.chain.witnesses"),
		edit.Network(subject.Network)}
}

func replaceData(subject Subject) Fix {
	if subject.Halted { // on a halted chain, no later block shows which app hash is correct
		return diagnoseHalt
	}
	return Fix{remedy.Text("compare its binary and settings with the other nodes', then replace its data"), remedy.Resync(subject.name())}
}
