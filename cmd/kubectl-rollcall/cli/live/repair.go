package live

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// RepairAdvice returns what fixes the failure of a node's pod. settings are the network's edited ConfigMaps.
func RepairAdvice(name string, pod *corev1.Pod, failure workload.Failure, settings []restartcheck.StaleSetting) remedy.Advice {
	restart := remedy.Roll(name)
	readLog := remedy.Kubectl("logs %s -c %s --previous", pod.Name, failure.Container).InNamespace(pod.Namespace).InCluster(kube.ClusterOf(pod))
	failedSetting := slices.IndexFunc(settings, func(s restartcheck.StaleSetting) bool { return slices.Contains(s.FailedNodes, name) })
	switch {
	case failure.Kind == workload.FailureProbe:
		return remedy.New("correct or remove the probe in the pod template, then run: %s", remedy.Roll())
	case failure.Kind == workload.FailureMemory:
		return remedy.New("give the container more memory in the pod template, then run: %s", remedy.Roll())
	case failure.Kind == workload.FailureDisk:
		return remedy.New("expand the volume or free space on it, then run: %s", restart)
	case failedSetting >= 0:
		return settings[failedSetting].Advice()
	case workload.IsReady(pod):
		return readLog.Advice()
	case census.ExitedWithWrongAppHash(pod):
		return remedy.New("compare its binary and settings with the other nodes', then replace its data: %s", remedy.Resync(name))
	}
	return remedy.New("%s, then run: %s; for the whole log: %s", remedy.FixNode.WithText("fix the cause"), restart, readLog)
}
