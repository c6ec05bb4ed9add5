//go:build e2e

package e2e

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const shortReadyTimeout = "--ready-timeout=45s"

const slowImporter, hangingImporter = 3, 2

var slowImportOptions = options{name: "import", jailAfter: 900, env: map[string]string{
	"DEMO_CHAIN_IMPORT_WORKS": validator(slowImporter) + ":70", "DEMO_CHAIN_IMPORT_HANGS": validator(hangingImporter) + ":3600",
}}

func slowImportAndHang(t *testing.T, n *network) {
	const slow, hanging = slowImporter, hangingImporter
	n.until(t, "a snapshot", func() bool { return n.audit.height > recoveryInterval+5 })

	resync := recoveryResync(t, n, slow, shortReadyTimeout)
	n.requireExit(t, resync, fault.OK)
	require.Contains(t, resync.output.String(), "importing the snapshot")
	require.Greater(t, recoveryEarliest(t, n, slow), int64(1))

	resync = recoveryResync(t, n, hanging, shortReadyTimeout)
	n.requireExit(t, resync, fault.TimedOut)
	require.Contains(t, resync.output.String(), "no progress for 45s")
	require.EqualValues(t, 1, recoveryEarliest(t, n, hanging), "the node has its previous data")
	recoveryRequireRebuilt(t, n, hanging)
}

// A missing directory delays the pod's volumes, and the test replays the kubelet's events for a large volume meanwhile.
func slowChangeOfOwner(t *testing.T, n *network) {
	const ordinal, mountAfter, eventEvery, mostEvents = 3, 50 * time.Second, 10 * time.Second, 18
	dir := "/tmp/" + n.namespace // of the Kubernetes node
	createDirectory := sync.OnceFunc(func() {
		n.kubectl(t, "run", "mkdir", "--image="+rollcallImage, "--restart=Never", "--override-type=strategic", fmt.Sprintf(`--overrides={"spec": {
			"volumes": [{"name": "large", "hostPath": {"path": %q, "type": "DirectoryOrCreate"}}],
			"containers": [{"name": "mkdir", "command": ["rollcall", "--help"], "volumeMounts": [{"name": "large", "mountPath": "/large"}]}]}}`, dir))
	})
	n.kubectl(t, "label", "namespace", n.namespace, "pod-security.kubernetes.io/enforce=privileged", "--overwrite")
	n.kubectl(t, "patch", "statefulset", "validator", "-p", fmt.Sprintf(`{"spec": {"template": {"spec": {
		"securityContext": {"fsGroupChangePolicy": null},
		"volumes": [{"name": "large", "hostPath": {"path": %q, "type": "Directory"}}],
		"containers": [{"name": "node", "volumeMounts": [{"name": "large", "mountPath": "/large"}]}]}}}}`, dir))
	revision := n.statefulSet(t).Status.UpdateRevision

	roll := n.submit(t, "roll", validator(ordinal), "--without-argo", shortReadyTimeout)
	pod := n.awaitPod(t, ordinal, "the new pod", func(p *corev1.Pod) bool { return revisionOf(p) == revision })
	began, events := time.Now(), 0
	n.during(t, roll, "the start of the pod", func() bool {
		if time.Since(began) > mountAfter {
			createDirectory()
		}
		if time.Since(began) > time.Duration(events)*eventEvery && events < mostEvents {
			events++
			replayOwnershipEvent(t, n, pod, 1000*events)
		}
		now := n.findPod(t, ordinal)
		return now != nil && now.UID == pod.UID && now.Status.Phase == corev1.PodRunning
	})
	n.requireExit(t, roll, fault.OK)
	require.Contains(t, roll.output.String(), "fsGroupChangePolicy: OnRootMismatch")
	require.Contains(t, roll.output.String(), "changing the owner of a volume's files")
	n.awaitHealthy(t)
}

func replayOwnershipEvent(t *testing.T, n *network, pod *corev1.Pod, files int) {
	t.Helper()
	_, err := n.kube.CoreV1().Events(n.namespace).Create(t.Context(), &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{GenerateName: pod.Name + "-"},
		InvolvedObject: corev1.ObjectReference{Kind: "Pod", Namespace: n.namespace, Name: pod.Name, UID: pod.UID},
		Type:           corev1.EventTypeWarning, Reason: "VolumePermissionChangeInProgress", LastTimestamp: metav1.Now(),
		Message: fmt.Sprintf("Setting volume ownership for %s/volumes/data, processed %d files.", pod.UID, files),
	}, metav1.CreateOptions{})
	require.NoError(t, err)
}
