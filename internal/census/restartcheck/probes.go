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

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// migrationTime is how long a node should be allowed to start. It runs the migrations of an upgrade
// before it opens its ports.
const migrationTime = 30 * time.Minute

// liveness checks that the kubelet lets the node finish a migration.
func (s *subject) liveness(ctx context.Context) (Result, error) {
	pod, err := s.Template(ctx, s.Ordinal, s.Revision)
	if err != nil {
		return Result{}, err
	}
	c := workload.NodeContainer(pod)
	kind, probe := "liveness", c.LivenessProbe
	if c.StartupProbe != nil { // it holds back the liveness probe
		kind, probe = "startup", c.StartupProbe
	}
	if probe == nil || failsAfter(probe) >= migrationTime {
		return Result{}, nil
	}
	return Result{Verdict: Warning, Message: fmt.Sprintf("the %s probe kills a node that needs more than %s to start, as in the migration of an upgrade", kind, failsAfter(probe)),
		Fix: remedy.New("set a startupProbe with periodSeconds: 10 and failureThreshold: 360, then run: %s", remedy.Roll())}, nil
}

// failsAfter is the latest time after a container's start at which a probe that never passes has
// failed. The fallbacks are the defaults of Kubernetes.
func failsAfter(p *corev1.Probe) time.Duration {
	period := int64(max(cmp.Or(p.PeriodSeconds, 10), p.TimeoutSeconds))
	return time.Duration(min(int64(p.InitialDelaySeconds)+period*int64(cmp.Or(p.FailureThreshold, 3)), math.MaxInt32)) * time.Second
}

// ProbeTime returns how long a ready pod must run until every new or changed liveness probe could have failed; 0
// if there is no such probe. Readiness already shows that the other probes have passed.
func ProbeTime(previous, next *corev1.Pod) (longest time.Duration) {
	known := map[string]corev1.Container{}
	for _, c := range slices.Concat(previous.Spec.InitContainers, previous.Spec.Containers) {
		known[c.Name] = c
	}
	for _, c := range slices.Concat(next.Spec.InitContainers, next.Spec.Containers) {
		was := known[c.Name]
		// A probe may refer to a port by its name.
		if p := c.LivenessProbe; p != nil && !(apiequality.Semantic.DeepEqual(p, was.LivenessProbe) && slices.Equal(c.Ports, was.Ports)) {
			longest = max(longest, failsAfter(p)+time.Duration(p.TimeoutSeconds)*time.Second)
		}
	}
	return longest
}
