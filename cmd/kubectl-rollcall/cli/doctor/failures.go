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

// recentRestart is how long a container restart is reported. Kubernetes keeps events as long by default.
const recentRestart = time.Hour

// checkContainerFailures reports recent exits with the causes of the first few, and the full disks of unready pods.
// Exits are warnings, because a pod that is still down fails the check of the pods.
func (x *examination) checkContainerFailures(ctx context.Context) {
	const check = "container restarts"
	var down, ready, unready []*corev1.Pod
	for _, o := range slices.Sorted(maps.Keys(x.units.Each)) {
		p := x.units.Each[o].Pod
		if p != nil && !workload.Ready(p) {
			unready = append(unready, p)
		}
		switch {
		case !workload.ExitedSince(p, time.Now().Add(-recentRestart)):
		case workload.Ready(p):
			ready = append(ready, p)
		default:
			down = append(down, p)
		}
	}
	pods := slices.Concat(down, ready)
	failures := x.readFailures(ctx, pods, workload.ExitFailure)
	for i, f := range failures {
		x.add(check, Warning, x.fixFailure(pods[i], f), "pod %s (restart count %d), %s", f.Pod, workload.RestartCount(pods[i]), f.Text)
	}
	if len(pods) > len(failures) {
		x.add(check, Warning, x.kubectl("get pods"), "containers of %d pods in total have exited in the last hour", len(pods))
	}
	x.checkDisks(ctx, unready)
}

// checkRefusedPods reports the pods that Kubernetes refuses to create, and returns their nodes.
func (x *examination) checkRefusedPods(ctx context.Context, check string) []int {
	refused := workload.Refusals(ctx, x.session.Clients, x.units, x.units.AskedNodes())
	nodes := slices.Sorted(maps.Keys(refused))
	for _, o := range nodes {
		details := x.kubectlFor(o, "describe %s", x.order.Workload(o).Path())
		x.add(check, Failed, remedy.New("%s; for details: %s", workload.RefusalRemedy(refused[o].Text), details), "%s", refused[o])
	}
	return nodes
}

// checkReadyPodDisks reports the full disks of pods that are ready although their nodes do not work.
func (x *examination) checkReadyPodDisks(ctx context.Context, c *census.Census) {
	x.checkDisks(ctx, slices.DeleteFunc(live.Suspects(c), func(p *corev1.Pod) bool { return !workload.Ready(p) }))
}

func (x *examination) checkDisks(ctx context.Context, pods []*corev1.Pod) {
	for i, f := range x.readFailures(ctx, pods, workload.RunningFailure) {
		if f.Text != "" {
			x.add("disk space", Failed, x.fixFailure(pods[i], f), "%s", f)
		}
	}
}

// readFailures returns the failures of the first few pods, in their order.
func (x *examination) readFailures(
	ctx context.Context, pods []*corev1.Pod, read func(context.Context, *kube.Clients, *corev1.Pod) workload.Failure,
) []workload.Failure {
	return concurrent.Map(pods[:min(len(pods), workload.MaxExplained)], workload.MaxExplained, func(p *corev1.Pod) workload.Failure {
		return read(ctx, x.session.Clients, p)
	})
}

func (x *examination) fixFailure(p *corev1.Pod, f workload.Failure) remedy.Advice {
	switch f.Kind {
	case workload.FailureProbe:
		return remedy.New("correct or remove the probe in the pod template, then run %s", x.plugin(remedy.Roll()))
	case workload.FailureMemory:
		return remedy.New("give the container more memory in the pod template, then run %s", x.plugin(remedy.Roll()))
	case workload.FailureDisk:
		return remedy.New("expand the volume or free space on it, then run %s", x.plugin(remedy.Roll("NAME")))
	}
	return commandIn(kube.ClusterOf(p), x.kubectl("logs %s -c %s --previous", p.Name, f.Container))
}
