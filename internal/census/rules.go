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

// Rule describes one reason why a node does not work: how to detect it, and how to fix it.
type Rule struct {
	Reason Reason
	// InPod returns the message if a pod shows the reason. It is nil for a reason that no pod shows.
	InPod func(p *corev1.Pod, now time.Time) string
	// InNode returns the message if the status of the chain node in a ready pod shows the reason. It may be nil.
	InNode func(*Census, Validator) string
	Fix    func(Subject) Fix
}

// Rules are in order of precedence: the first reason that is detected is reported. Health and KeyFinding detect
// the reasons that have neither InPod nor InNode.
var Rules = []Rule{
	{Reason: ReasonPodOverdue, InPod: overdue, Fix: fenceLostNode},
	{Reason: ReasonNodeLost, Fix: fenceLostNode, InPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(workload.NodeLost(p), "Kubernetes node "+p.Spec.NodeName+" of pod "+p.Name+" does not respond")
	}},
	{Reason: ReasonPodCrashing, Fix: readCrashLog, InPod: func(p *corev1.Pod, _ time.Time) string {
		return textIf(workload.CrashLooping(p), workload.Trouble(p))
	}},
	{Reason: ReasonPodStuck, Fix: inspectPod, InPod: func(p *corev1.Pod, _ time.Time) string { return workload.Trouble(p) }},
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
		why := c.unsynced(v)
		return textIf(why != "" && !v.Follower() && !v.Node.Runs(v.Identity.Address), "the node "+why)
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

func placedPod(p *corev1.Pod) string {
	return "pod " + p.Name + textIf(p.Spec.NodeName != "", " on Kubernetes node "+p.Spec.NodeName)
}

// deletionSlack is how long a kubelet may take to remove a pod after its grace period.
const deletionSlack = 30 * time.Second

func overdue(p *corev1.Pod, now time.Time) string {
	if p.DeletionTimestamp == nil || now.Sub(p.DeletionTimestamp.Time) <= deletionSlack {
		return ""
	}
	return placedPod(p) + " is past its deletion time " + p.DeletionTimestamp.UTC().Format(time.RFC3339) +
		textIf(workload.NodeLost(p), ", and that node does not respond")
}

// unsynced returns why a node that responds is not synced; otherwise it is empty.
func (c *Census) unsynced(v Validator) string {
	synced, why := c.Synced(&v)
	return textIf(v.Node != nil && !synced, why)
}

func fenceLostNode(s Subject) Fix { return Fix{Remedy: workload.LostNodeAdvice(s.Pod)} }

func inspectPod(s Subject) Fix { return s.kubectl("inspect the pod", "describe pod "+s.podName()) }

func readLog(s Subject) Fix { return orResync(s, s.kubectl("check the log", "logs "+s.podName())) }

func readCrashLog(s Subject) Fix {
	container := ""
	for _, c := range s.Pod.Status.InitContainerStatuses {
		container = cmp.Or(container, textIf(!c.Ready && c.RestartCount > 0, " -c "+c.Name))
	}
	return orResync(s, s.kubectl("check the log", "logs "+s.podName()+container+" --previous"))
}

// orResync adds the advice to replace the chain data of a follower (a node without a stake), which has no signing
// state to lose.
func orResync(s Subject, first Fix) Fix {
	if !roster.IsFollower(s.Ordinal) {
		return first
	}
	return Fix{remedy.New("%s (%s); if the data is damaged, run", first.Remedy, first.Command), remedy.Resync(s.name())}
}

func inspectWorkload(s Subject) Fix {
	const purpose = "if Kubernetes does not recreate the pod, find the cause"
	switch w := s.Order.Workload(s.Ordinal); {
	case roster.IsFollower(s.Ordinal):
		return removeFollower(s, "start it")
	case s.Order.Uneditable(s.Ordinal):
		return s.kubectl(purpose, "events --types=Warning")
	default:
		return s.kubectl(purpose, "describe "+w.Resource()+" "+w.Name)
	}
}

func removeFollower(s Subject, alternative string) Fix {
	return Fix{remedy.Text(alternative + ", or remove it from spec.workload.followers and spec.chain.witnesses"), edit.Network(s.Network)}
}

func replaceData(s Subject) Fix {
	if s.Halted { // no block shows which side is right
		return diagnoseHalt
	}
	return Fix{remedy.Text("compare its binary and settings with the other nodes', then replace its data"), remedy.Resync(s.name())}
}
