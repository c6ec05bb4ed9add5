package doctor

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// recentRestartWindow is how long after a container's restart doctor still reports it. By default, Kubernetes keeps events for the same time.
const recentRestartWindow = time.Hour

// checkContainerFailures reports the containers that have exited recently, with the causes for the first few. It also reports the full disks
// of unready pods.
func (e *examination) checkContainerFailures(ctx context.Context) {
	var exitedAndDown, exitedAndRecovered, unready []*corev1.Pod
	for _, ordinal := range slices.Sorted(maps.Keys(e.workloads.ByOrdinal)) {
		pod := e.workloads.ByOrdinal[ordinal].Pod
		if pod != nil && !workload.IsReady(pod) {
			unready = append(unready, pod)
		}
		switch {
		case !workload.ExitedSince(pod, time.Now().Add(-recentRestartWindow)):
		case workload.IsReady(pod):
			exitedAndRecovered = append(exitedAndRecovered, pod)
		default:
			exitedAndDown = append(exitedAndDown, pod)
		}
	}
	pods := slices.Concat(exitedAndDown, exitedAndRecovered)
	failures := e.readFailures(ctx, pods, workload.ExitFailure)
	for i, failure := range failures {
		result := Warning
		if i < len(exitedAndDown) && slices.Contains(e.desiredOrdinals(), e.workloads.OrdinalOf(pods[i])) {
			result = Failed
		}
		e.reportWithFix(restartsCheck, result, e.adviceForFailure(pods[i], failure),
			"pod %s (restart count %d), %s", failure.Pod, workload.RestartCount(pods[i]), failure.Text)
	}
	if len(pods) > len(failures) {
		e.reportWithFix(restartsCheck, Warning, e.kubectlCommand("get pods"), "containers of %d pods in total have exited in the last hour", len(pods))
	}
	e.checkDisks(ctx, unready)
}

// checkPodCreation reports the pods that Kubernetes refuses to create, and returns the ordinals of their chain nodes.
func (e *examination) checkPodCreation(ctx context.Context, check string) []int {
	refused := workload.CreateFailures(ctx, e.session.Clients, e.workloads, e.workloads.ExpectedNodes())
	ordinals := slices.Sorted(maps.Keys(refused))
	for _, ordinal := range ordinals {
		details := e.kubectlCommandFor(ordinal, "describe %s", e.layout.Workload(ordinal).Path())
		e.reportWithFix(check, Failed, remedy.New("%s; for details: %s", workload.CreateFailureAdvice(refused[ordinal].Text), details), "%s", refused[ordinal])
	}
	return ordinals
}

// checkReadyPodDisks reports the full disks of pods that are ready although their chain nodes do not work.
func (e *examination) checkReadyPodDisks(ctx context.Context, c *census.Census) {
	e.checkDisks(ctx, slices.DeleteFunc(live.Suspects(c), func(p *corev1.Pod) bool { return !workload.IsReady(p) }))
}

func (e *examination) checkDisks(ctx context.Context, pods []*corev1.Pod) {
	for i, f := range e.readFailures(ctx, pods, workload.RunningFailure) {
		if f.Text != "" {
			e.reportWithFix(diskCheck, Failed, e.adviceForFailure(pods[i], f), "%s", f)
		}
	}
}

// readFailures returns the failures of the first few pods, in their order.
func (e *examination) readFailures(
	ctx context.Context, pods []*corev1.Pod, read func(context.Context, *kube.Clients, *corev1.Pod) workload.Failure,
) []workload.Failure {
	return concurrent.Map(pods[:min(len(pods), workload.MaxExplainedPods)], workload.MaxExplainedPods, func(p *corev1.Pod) workload.Failure {
		return read(ctx, e.session.Clients, p)
	})
}

func (e *examination) adviceForFailure(pod *corev1.Pod, failure workload.Failure) remedy.Advice {
	return live.RepairAdvice(e.layout.Name(e.workloads.OrdinalOf(pod)), pod, failure, e.staleSettings).MapCommands(e.qualifyCommand)
}
