package restartcheck

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file examines a chain node's probes before a restart. A probe that fails too early makes the kubelet kill a
// node that is still starting.

// migrationTime is how much time the probes should give a chain node to start. The time is long because, after an
// upgrade, the node migrates its store before it opens its ports.
const migrationTime = 30 * time.Minute

// checkLivenessProbe warns if the kubelet would kill the node before it can finish the store migrations of an
// upgrade.
func (in *checkInput) checkLivenessProbe(ctx context.Context) (diag.Finding, error) {
	pod, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
	if err != nil {
		return diag.Finding{}, err
	}
	container := workload.NodeContainer(pod)
	kind, probe := "liveness", container.LivenessProbe
	if container.StartupProbe != nil { // the liveness probe does not run until the startup probe has passed
		kind, probe = "startup", container.StartupProbe
	}
	if probe == nil || timeUntilProbeFails(probe) >= migrationTime {
		return diag.Finding{}, nil
	}
	return diag.Finding{Severity: diag.Warning, Message: fmt.Sprintf("the %s probe kills a node that needs more than %s to start, as in the migration of an upgrade",
		kind, timeUntilProbeFails(probe)),
		Advice: remedy.New("set a startupProbe with periodSeconds: 10 and failureThreshold: 360, then run: %s", remedy.RollOutdated())}, nil
}

// timeUntilProbeFails returns how long, at most, the kubelet lets a container run whose probe never passes. Unset
// fields get the Kubernetes defaults: a period of 10 seconds, and 3 failures.
func timeUntilProbeFails(probe *corev1.Probe) time.Duration {
	period := int64(max(cmp.Or(probe.PeriodSeconds, 10), probe.TimeoutSeconds))
	return time.Duration(min(int64(probe.InitialDelaySeconds)+period*int64(cmp.Or(probe.FailureThreshold, 3)), math.MaxInt32)) * time.Second
}

// TimeToVerifyProbes returns how long a ready pod must be watched until every new or changed liveness probe has had
// the time to fail; 0 if there is no such probe. Startup and readiness probes need no wait, because a ready pod has
// passed them.
func TimeToVerifyProbes(previous, next *corev1.Pod) (longest time.Duration) {
	oldContainers := map[string]corev1.Container{}
	for _, c := range slices.Concat(previous.Spec.InitContainers, previous.Spec.Containers) {
		oldContainers[c.Name] = c
	}
	for _, c := range slices.Concat(next.Spec.InitContainers, next.Spec.Containers) {
		oldContainer := oldContainers[c.Name]
		// A probe may refer to a port by its name, so changed ports count as a changed probe.
		if probe := c.LivenessProbe; probe != nil &&
			!(apiequality.Semantic.DeepEqual(probe, oldContainer.LivenessProbe) && slices.Equal(c.Ports, oldContainer.Ports)) {
			longest = max(longest, timeUntilProbeFails(probe)+time.Duration(probe.TimeoutSeconds)*time.Second)
		}
	}
	return longest
}
