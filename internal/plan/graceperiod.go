package plan

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file estimates how long a validator is down during a restart, and chooses the termination grace period for its
// pod.

// usualGracePeriod is the longest grace period that counts as ordinary. It covers both Kubernetes' default and the
// value in the manifests that Rollcall generates. A pod with a longer period is assumed to need that time.
const usualGracePeriod = time.Minute

// RestartTime is how long a validator does not sign during a restart, if its node stops promptly.
func RestartTime(vnet *v1alpha1.ValidatorNetwork) time.Duration {
	if s := vnet.Spec.Safety.RestartSeconds; s > 0 {
		return time.Duration(s) * time.Second
	}
	return DefaultRestartTime
}

// PodGracePeriod is the termination grace period in a pod's spec; 0 for a nil pod.
func PodGracePeriod(pod *corev1.Pod) time.Duration {
	if pod == nil || pod.Spec.TerminationGracePeriodSeconds == nil {
		return 0
	}
	return time.Duration(*pod.Spec.TerminationGracePeriodSeconds) * time.Second
}

// StopsSlowly reports whether a pod's spec suggests that its node needs time to stop. That is always assumed for a
// Deployment's pod, because its controller grants the whole grace period.
func StopsSlowly(pod *corev1.Pod) bool {
	hooks := workload.NodeContainer(pod).Lifecycle
	return PodGracePeriod(pod) > usualGracePeriod ||
		hooks != nil && hooks.PreStop != nil || workload.DeploymentOf(pod) != ""
}

// NeedsFullGracePeriod reports whether a pod seems to need its whole grace period, and the user has not specified the
// duration of a restart in spec.safety.restartSeconds.
func NeedsFullGracePeriod(vnet *v1alpha1.ValidatorNetwork, pod *corev1.Pod) bool {
	return StopsSlowly(pod) && vnet.Spec.Safety.RestartSeconds == 0
}

// RestartGracePeriod returns the grace period for deleting a validator's pod. untilJail is the downtime after which the
// validator is jailed. If NeedsFullGracePeriod is true, the result is the period in the pod's spec. Otherwise that
// period is shortened so that it and RestartTime together fit into half of untilJail, but it is not shortened below
// RestartTime.
func RestartGracePeriod(vnet *v1alpha1.ValidatorNetwork, pod *corev1.Pod, untilJail time.Duration) time.Duration {
	specified := PodGracePeriod(pod)
	switch {
	case guardswitch.DisabledByTest("restart-grace"):
		return 0
	case NeedsFullGracePeriod(vnet, pod):
		return specified
	}
	return min(specified, max(RestartTime(vnet), untilJail/2-RestartTime(vnet)))
}

// MinRestartDowntime returns the minimum downtime to allow for the restart of a validator's pod.
func MinRestartDowntime(vnet *v1alpha1.ValidatorNetwork, pod *corev1.Pod) time.Duration {
	return max(RestartTime(vnet), RestartGracePeriod(vnet, pod, 0))
}
