//go:build integration

package hazard_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// Each command is typed into a shell as it is printed.
func TestTheFixesRemoveTheHazardsAndKeepThePods(t *testing.T) {
	s, ctx := kubetest.NewSite(t), t.Context()
	core, labels := s.Admin().CoreV1(), map[string]string{"app": "val"}
	_, err := core.Services(s.NS).Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "val"}, Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: labels},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	s.CreateStatefulSet(t, "val", 2, labels, func(set *appsv1.StatefulSetSpec) {
		set.ServiceName, set.Template.Spec.SchedulerName = "val", "none"
		set.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		set.Template.Spec.Containers[0].Args = []string{"--p2p.persistent_peers=ab12@val-1.val:26656"}
	})
	awaitPod := func(name string) (p *corev1.Pod) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			found, err := core.Pods(s.NS).Get(ctx, name, metav1.GetOptions{})
			require.NoError(c, err)
			p = found
		}, 2*time.Minute, 100*time.Millisecond)
		return p
	}
	first := awaitPod("val-0")
	find := func() map[diag.Check]string {
		set, fixes := s.StatefulSet(t, "val"), map[diag.Check]string{}
		nodes := []hazard.Node{hazard.NodeOf("val-0", set, nil), hazard.NodeOf("val-1", set, nil)}
		nodes[0].RPC = "http://val-0.val:26657"
		for _, f := range diag.AtLeast(diag.Warning, hazard.Find(ctx, s.Clients(t, "doctor"), nodes)) {
			fixes[f.Check] = f.Advice.String()
		}
		return fixes
	}
	fixes := find()
	run := func(kind diag.Check, start string) {
		_, rest, found := strings.Cut(fixes[kind], start)
		require.True(t, found, "%s: %s", kind, fixes[kind])
		sh := exec.CommandContext(ctx, "sh", "-ec", start+rest)
		sh.Env = append(os.Environ(), "KUBECONFIG="+s.Kubeconfig(), "PATH="+filepath.Join(filepath.Dir(s.Kubeconfig()), "bin")+":"+os.Getenv("PATH"))
		out, err := sh.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}

	run(diag.RPCServices, "kubectl -n")
	run(diag.PodManagement, "kubectl -n")
	second := awaitPod("val-1") // although val-0 is not ready
	require.Equal(t, first.UID, awaitPod("val-0").UID)
	require.Equal(t, map[diag.Check]string{diag.PeerAddresses: fixes[diag.PeerAddresses]}, find())

	run(diag.PeerAddresses, "for pod in")
	service, err := core.Services(s.NS).Get(ctx, "val-1-p2p", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, map[string]string{appsv1.StatefulSetPodNameLabel: second.Labels[appsv1.StatefulSetPodNameLabel]}, service.Spec.Selector)
	require.True(t, service.Spec.PublishNotReadyAddresses)
	require.NotEqual(t, corev1.ClusterIPNone, service.Spec.ClusterIP)
}
