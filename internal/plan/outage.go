package plan

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// usualGrace covers the grace periods of Kubernetes' default and of generated manifests. A longer one
// is a sign that the node needs the time.
const usualGrace = time.Minute

// RestartTime is how long a validator is silent during a restart if its node stops promptly.
func RestartTime(n *v1alpha1.ValidatorNetwork) time.Duration {
	if s := n.Spec.Safety.RestartSeconds; s > 0 {
		return time.Duration(s) * time.Second
	}
	return Outage
}

// OwnGrace is the termination grace period in a pod's spec; 0 for nil.
func OwnGrace(p *corev1.Pod) time.Duration {
	if p == nil || p.Spec.TerminationGracePeriodSeconds == nil {
		return 0
	}
	return time.Duration(*p.Spec.TerminationGracePeriodSeconds) * time.Second
}

// StopsSlowly reports whether a pod's spec suggests that its node needs time to stop. That is always assumed for a
// Deployment's pod, because its controller grants the whole grace period.
func StopsSlowly(p *corev1.Pod) bool {
	hooks := workload.NodeContainer(p).Lifecycle
	return OwnGrace(p) > usualGrace ||
		hooks != nil && hooks.PreStop != nil || workload.DeploymentOf(p) != ""
}

// NeedsGrace reports whether a pod seems to need its whole grace period, and spec.safety.restartSeconds
// does not state otherwise.
func NeedsGrace(n *v1alpha1.ValidatorNetwork, p *corev1.Pod) bool {
	return StopsSlowly(p) && n.Spec.Safety.RestartSeconds == 0
}

// Grace returns the grace period for deleting a validator's pod. untilJail is the downtime after which the
// validator is jailed. Unless NeedsGrace is true, the period is shortened so that the stop and the restart fit
// into half of that time.
func Grace(n *v1alpha1.ValidatorNetwork, p *corev1.Pod, untilJail time.Duration) time.Duration {
	own := OwnGrace(p)
	switch {
	case control.Disabled("restart-grace"):
		return 0
	case NeedsGrace(n, p):
		return own
	}
	return min(own, max(RestartTime(n), untilJail/2-RestartTime(n)))
}

// LeastOutage returns the minimum downtime to allow for the restart of a validator's pod.
func LeastOutage(n *v1alpha1.ValidatorNetwork, p *corev1.Pod) time.Duration {
	return max(RestartTime(n), Grace(n, p, 0))
}
