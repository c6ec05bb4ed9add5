package workload_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

var exitTime = time.Unix(10000, 0)

const walError = `ERR CONSENSUS FAILURE!!! err="write /chain/data/cs.wal/wal: no space left on device"`

// evidence is what an API server has about a pod.
type evidence struct {
	current, previous string // logs
	events            []eventsv1.Event
	forbidden         bool
}

func (e evidence) serve(t *testing.T) (c *kube.Clients, logReads *atomic.Int32) {
	t.Helper()
	logReads = &atomic.Int32{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case e.forbidden:
			w.WriteHeader(http.StatusForbidden)
		case strings.HasSuffix(r.URL.Path, "/log"):
			logReads.Add(1)
			lines := strings.SplitAfter(map[string]string{"": e.current, "true": e.previous}[r.FormValue("previous")], "\n")
			tail, _ := strconv.Atoi(r.FormValue("tailLines"))
			fmt.Fprint(w, strings.Join(lines[max(0, len(lines)-tail):], ""))
		case strings.HasSuffix(r.URL.Path, "/events"):
			_ = json.NewEncoder(w).Encode(eventsv1.EventList{Items: e.events})
		default:
			_ = json.NewEncoder(w).Encode(corev1.Pod{Spec: corev1.PodSpec{
				Containers: []corev1.Container{{
					Name: "node", Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{"memory": resource.MustParse("24Mi")}},
					VolumeMounts: []corev1.VolumeMount{{Name: "home", MountPath: "/chain"}, {Name: "data", MountPath: "/chain/data"}, {Name: "other", MountPath: "/chain/data/cs"}},
				}},
				Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-0"}}}},
			}})
		}
	}))
	t.Cleanup(server.Close)
	return &kube.Clients{Namespace: "net", Kube: kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL, QPS: -1})}, logReads
}

// runsAfterExit is an abridged pod whose node ran for a minute until exitTime, and runs again.
func runsAfterExit(code int32, reason string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "v-0"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}}}
	p.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name: "node", RestartCount: 1, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
			ExitCode: code, Reason: reason, StartedAt: metav1.NewTime(exitTime.Add(-time.Minute)), FinishedAt: metav1.NewTime(exitTime),
		}},
	}}
	return p
}

func probeEvents(container, probe string, age time.Duration) []eventsv1.Event {
	at, about := metav1.NewTime(exitTime.Add(-age)), corev1.ObjectReference{FieldPath: "spec.containers{" + container + "}"}
	return []eventsv1.Event{
		{Regarding: about, DeprecatedLastTimestamp: at, Reason: "Unhealthy", Note: "Readiness probe failed: timeout"},
		{Regarding: about, DeprecatedLastTimestamp: at, Reason: "Unhealthy", Note: probe + " probe failed: statuscode: 501"},
		{Regarding: about, DeprecatedLastTimestamp: at, Reason: "Killing", Note: "Container " + container + " failed " + strings.ToLower(probe) + " probe, will be restarted"},
	}
}

func TestAnExitIsExplained(t *testing.T) {
	t.Parallel()
	const usage = "Usage:\n  chaind start [flags]\n\nExamples:\nchaind start\n\nFlags:\n  -h, --help\n\nUse \"chaind [command] --help\" for more information about a command.\n"
	dump := strings.Repeat("\ngoroutine 7 [select]:\nmain.(*T).run(0x1)\n\t/src/main.go:9 +0x2\n", 300)
	failed, stopped := runsAfterExit(1, "Error"), runsAfterExit(0, "Completed")
	initialized := func(code int32) *corev1.Pod {
		return &corev1.Pod{ObjectMeta: failed.ObjectMeta, Spec: failed.Spec, Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{
			{Name: "init", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code}}},
		}}}
	}
	for name, c := range map[string]struct {
		pod      *corev1.Pod
		evidence evidence
		want     string
	}{
		"no pod":                     {nil, evidence{}, ""},
		"a completed init container": {initialized(0), evidence{}, ""},
		"a failed init container":    {initialized(2), evidence{current: "no genesis\n"}, "container init exited 2: no genesis"},
		"an error after usage text":  {failed, evidence{previous: usage + "unknown pruning strategy sometimes\n"}, "container node exited 1: unknown pruning strategy sometimes"},
		"an error before usage text": {failed, evidence{previous: "Error: bad flag\n" + usage + "Error: exit status 1\n"}, "container node exited 1: Error: bad flag"},
		"a dump of all goroutines":   {failed, evidence{previous: "fatal error: concurrent map writes\n" + dump}, "container node exited 1: fatal error: concurrent map writes"},
		"a crash under Cosmovisor":   {failed, evidence{previous: "UPGRADE \"v2\" NEEDED at height: 9\nINF applying upgrade\npanic: nil map\n"}, "container node exited 1: panic: nil map"},
		"a credential":               {failed, evidence{previous: "bad\apassword=hunter2\n"}, "container node exited 1: bad password=[redacted]"},
		"a removed log":              {failed, evidence{previous: "unable to retrieve container logs for containerd://1"}, "container node exited 1"},
		"no permission":              {failed, evidence{forbidden: true}, "container node exited 1 (no permission to get pods/log)"},
		"memory":                     {runsAfterExit(137, "OOMKilled"), evidence{}, "container node was OOMKilled (memory limit 24Mi)"},
		"a full disk":                {failed, evidence{previous: walError}, "container node exited 1 with a full disk (volume data, claim data-0): " + walError},
		"a liveness probe":           {stopped, evidence{events: probeEvents("node", "Liveness", 0)}, "container node was killed after a failed liveness probe: statuscode: 501"},
		"a startup probe":            {failed, evidence{events: probeEvents("node", "Startup", 0)}, "container node was killed after a failed startup probe: statuscode: 501"},
		"a sidecar's probe":          {stopped, evidence{events: probeEvents("proxy", "Liveness", 0)}, "container node exited 0"},
		"a crash after an old probe": {failed, evidence{previous: "panic: nil map", events: probeEvents("node", "Liveness", time.Hour)}, "container node exited 1: panic: nil map"},
		"dropped events":             {stopped, evidence{events: probeEvents("node", "Liveness", time.Hour)}, "container node exited 0, and an earlier instance was killed after a failed liveness probe: statuscode: 501"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clients, _ := c.evidence.serve(t)
			got := workload.ExplainExit(t.Context(), clients, c.pod)
			require.Equal(t, c.want, got)
			if before, _, quotes := strings.Cut(got, ": "); quotes {
				require.Equal(t, before+": [redacted]", workload.RedactContainerOutput(got))
			}
		})
	}
}

func TestALargeNetworkCostsFewLogsForEachCrash(t *testing.T) {
	t.Parallel()
	clients, reads := evidence{previous: "panic: nil map"}.serve(t)
	x, pods := workload.Explainer{Clients: clients}, make([]*corev1.Pod, 1000)
	for i := range pods {
		pods[i] = runsAfterExit(2, "Error")
		pods[i].Name = fmt.Sprint("v-", i)
	}
	for i := range 60 {
		require.Len(t, x.Explain(t.Context(), pods, exitTime.Add(time.Duration(i)*time.Second)), workload.MaxExplainedPods)
	}
	require.EqualValues(t, workload.MaxExplainedPods, reads.Load())
	workload.LastExit(pods[0]).ContainerID = "next"
	x.Explain(t.Context(), pods, exitTime.Add(time.Minute))
	require.EqualValues(t, workload.MaxExplainedPods+1, reads.Load())
}

func TestTheFullDiskOfARunningNodeIsFound(t *testing.T) {
	t.Parallel()
	clients, reads := evidence{current: walError + strings.Repeat("\nERR dial failed", 500)}.serve(t)
	x := workload.Explainer{Clients: clients, FirstReadDelay: 30 * time.Second}
	for i := range 300 {
		found := x.Explain(t.Context(), []*corev1.Pod{nil, runsAfterExit(1, "Error")}, exitTime.Add(time.Hour+time.Duration(i)*time.Second))
		if i < 30 {
			require.Empty(t, found)
		} else {
			require.Equal(t, "pod v-0, container node has a full disk (volume data, claim data-0): "+walError, found["v-0"].String())
		}
	}
	require.EqualValues(t, 4, reads.Load())
}
