package checkup

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The subject of each finding in this file is a pod, and its reason is a workload.FailureKind.

// recentRestartWindow is how long a container's restart is reported. By default, Kubernetes keeps events for the same time.
const recentRestartWindow = time.Hour

// FailedContainers explains the first few pods whose nodes do not work.
func FailedContainers(ctx context.Context, s Snapshot) (found []diag.Finding) {
	pods := s.failingPods()
	failures := s.Explainer.Explain(ctx, pods, s.Now)
	for _, pod := range pods {
		failure, explained := failures[pod.Name]
		if !explained {
			continue
		}
		finding := s.containerFinding(pod, failure)
		if failure.Kind == workload.FailureDisk {
			finding.Check, finding.Severity = diag.DiskSpace, diag.Failed
		} else if !workload.IsReady(pod) && s.Desired.Has(s.NodeStates.Layout.ValidatorOf(s.NodeStates.OrdinalOf(pod))) {
			finding.Severity = diag.Failed
		}
		found = append(found, finding)
	}
	return found
}

// RecentRestarts explains the first few containers that have exited in the last hour, except in the pods that reported is about.
func RecentRestarts(ctx context.Context, s Snapshot, reported []diag.Finding) []diag.Finding {
	pods := slices.DeleteFunc(s.sortedPods(), func(pod *corev1.Pod) bool {
		return !workload.ExitedSince(pod, s.Now.Add(-recentRestartWindow)) ||
			slices.ContainsFunc(reported, func(f diag.Finding) bool { return f.Subject() == pod.Name })
	})
	found := concurrent.Map(pods[:min(len(pods), workload.MaxExplainedPods)], workload.MaxExplainedPods, func(pod *corev1.Pod) diag.Finding {
		return s.containerFinding(pod, workload.ExitFailure(ctx, s.Clients, pod))
	})
	if others := len(pods) - len(found); others > 0 {
		found = append(found, diag.New(diag.ContainerRestarts, diag.Warning, "containers of %d more pods have exited in the last hour", others).
			WithAdvice(remedy.Kubectl("get pods").Advice()))
	}
	return found
}

// RefusedPods finds the pods that the API server has refused to create.
func RefusedPods(ctx context.Context, s Snapshot) (found []diag.Finding) {
	layout, refused := s.NodeStates.Layout, workload.CreateFailures(ctx, s.Clients, s.NodeStates, s.NodeStates.ExpectedNodes())
	for _, ordinal := range slices.Sorted(maps.Keys(refused)) {
		failure, describe := refused[ordinal], remedy.Kubectl("describe %s", layout.Workload(ordinal).Path()).InCluster(layout.Cluster(ordinal))
		found = append(found, diag.Finding{
			Check: diag.ValidatorPods, Severity: diag.Failed, Reason: diag.Reason(failure.Kind), Subjects: []string{failure.Pod},
			Message: failure.Text, Advice: remedy.New("%s; for details: %s", workload.CreateFailureAdvice(failure.Text), describe),
		})
	}
	return found
}

func (s Snapshot) sortedPods() (sorted []*corev1.Pod) {
	pods := s.NodeStates.Pods()
	for _, ordinal := range slices.Sorted(maps.Keys(pods)) {
		sorted = append(sorted, pods[ordinal])
	}
	return sorted
}

// failingPods returns the pods that are not ready, and the ready pods whose nodes do not work according to the census.
func (s Snapshot) failingPods() (pods []*corev1.Pod) {
	if s.Census == nil {
		return slices.DeleteFunc(s.sortedPods(), workload.IsReady)
	}
	for _, node := range s.Census.AllNodes() {
		health := s.Census.Health(node)
		queried := node.Node != nil || node.NodeErr != nil
		notServing := queried && !s.Census.IsReadyAndSynced(node)
		down := health.State == census.Down && health.Reason != census.ReasonHalted
		if node.Pod != nil && (!workload.IsReady(node.Pod) || notServing || down) {
			pods = append(pods, node.Pod)
		}
	}
	return pods
}

func (s Snapshot) containerFinding(pod *corev1.Pod, failure workload.Failure) diag.Finding {
	return diag.Finding{
		Check: diag.ContainerRestarts, Severity: diag.Warning, Reason: diag.Reason(failure.Kind), Subjects: []string{pod.Name},
		Message: failure.Text, Advice: s.repairAdvice(pod, failure),
	}
}

func (s Snapshot) repairAdvice(pod *corev1.Pod, failure workload.Failure) remedy.Advice {
	name := s.NodeStates.Layout.Name(s.NodeStates.OrdinalOf(pod))
	restart := remedy.Roll(name)
	readLog := remedy.Kubectl("logs %s -c %s --previous", pod.Name, failure.Container).InNamespace(pod.Namespace).InCluster(kube.ClusterOf(pod))
	failedSetting := slices.IndexFunc(s.EditedSettings, func(edit restartcheck.StaleSetting) bool { return slices.Contains(edit.FailedNodes, name) })
	switch {
	case failure.Kind == workload.FailureProbe:
		return remedy.New("correct or remove the probe in the pod template, then run: %s", remedy.RollOutdated())
	case failure.Kind == workload.FailureMemory:
		return remedy.New("give the container more memory in the pod template, then run: %s", remedy.RollOutdated())
	case failure.Kind == workload.FailureDisk:
		return remedy.New("expand the volume or free space on it, then run: %s", restart)
	case failedSetting >= 0:
		return s.EditedSettings[failedSetting].Advice()
	case workload.IsReady(pod):
		return readLog.Advice()
	case census.ExitedWithWrongAppHash(pod):
		return remedy.New("compare its binary and settings with the other nodes', then replace its data: %s", remedy.Resync(name))
	}
	return remedy.New("%s, then run: %s; for the whole log: %s", remedy.FixNode.WithText("fix the cause"), restart, readLog)
}
