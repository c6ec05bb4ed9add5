package census

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestADiagnosisNamesTheFailureOfTheContainers(t *testing.T) {
	t.Parallel()
	memory := nodeContainer(0, "signal: killed")
	memory.ContainerStatuses[0].LastTerminationState.Terminated.Reason = "OOMKilled"
	for cause, c := range map[diag.Reason]struct {
		status                  corev1.PodStatus
		event, message, command string
	}{
		CauseBinaryFails:    {nodeContainer(0, "panic: nil map"), "", "panic: nil map", "recover --image IMAGE"},
		CauseOOMKilled:      {memory, "", "was OOMKilled", "recover"},
		CauseDiskFull:       {nodeContainer(0, "write /data/wal: no space left on device"), "", "/data/wal", "recover"},
		CauseProbeFailed:    {nodeContainer(0, "INF stopping"), "Container node failed liveness probe, will be restarted", "failed liveness probe", "recover"},
		CauseTooLittlePower: {corev1.PodStatus{InitContainerStatuses: nodeContainer(0, "no genesis").ContainerStatuses}, "", "no genesis", "recover"},
	} {
		k, _ := downNetwork(20, c.status)
		k.Clients.Kube = fake.NewClientset(&eventsv1.Event{
			Reason: "Killing", Note: c.event, DeprecatedLastTimestamp: metav1.Now(), Regarding: corev1.ObjectReference{FieldPath: "spec.containers{node}"},
		})
		d, err := k.DiagnoseHalt(t.Context())
		require.NoError(t, err)
		require.Equal(t, cause, d.Reason, d.Message)
		require.Contains(t, d.Message, "(power 20 of 20): pod v-0, container node")
		require.Contains(t, d.Message, c.message)
		require.Equal(t, c.command, strings.TrimPrefix(d.Command.String(), "kubectl rollcall "))
	}
}

func TestFullDisksAreTheCauseOnlyIfTheyPreventAQuorum(t *testing.T) {
	t.Parallel()
	full := workload.Failure{Kind: workload.FailureDisk, Pod: "v", Text: "container node has a full disk"}
	for cause, failures := range map[diag.Reason][]workload.Failure{CauseUnknown: {{}, full, {}, {}}, CauseDiskFull: {{}, full, full, {}}} {
		reports := reportsOf(0, nil)
		d := diagnose(reports, 400)
		d.applyContainerFailures(reports, failures)
		require.Equal(t, cause, d.Reason)
		require.Contains(t, d.Message, full.Text)
	}
}
