package domains_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

func podOn(node, zone string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{corev1.LabelTopologyZone: zone}}, Spec: corev1.PodSpec{NodeName: node}}
}

func TestPodsShowTheZonesOfTheirNodes(t *testing.T) {
	t.Parallel()
	pods := map[int]*corev1.Pod{0: podOn("n0", "a"), 1: podOn("n0", ""), 2: podOn("n1", "a"), 3: podOn("n1", "b"), 4: podOn("n1", "a"), 5: podOn("", "c")}
	zones := domains.ZonesOf(pods)
	require.Equal(t, domains.Location{Node: "n0", Zone: "a"}, zones.Locate(pods[1]), "another pod on the node shows the zone")
	require.Equal(t, domains.Location{Node: "n1"}, zones.Locate(pods[2]), "labels that contradict each other")
	require.Zero(t, zones.Locate(pods[5]), "not scheduled")
	require.Zero(t, zones.Locate(nil))
}

func TestNodesAreReadOnlyWhereNeededAndAllowed(t *testing.T) {
	t.Parallel()
	pods := map[int]*corev1.Pod{0: podOn("n0", "a"), 1: podOn("n1", ""), 2: podOn("n1", ""), 3: podOn("n2", "")}
	for name, c := range map[string]struct {
		status   int
		zones    domains.Zones
		requests int64 // of two calls
	}{
		"each Node once":       {http.StatusOK, domains.Zones{"n0": "a", "n1": "of-n1", "n2": "of-n2"}, 2},
		"a denial is kept":     {http.StatusForbidden, domains.Zones{"n0": "a"}, 1},
		"a failure is retried": {http.StatusGatewayTimeout, domains.Zones{"n0": "a"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			fakeAPI := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				w.Header().Set("Content-Type", "application/json")
				if w.WriteHeader(c.status); c.status == http.StatusOK {
					labels := map[string]string{corev1.LabelTopologyZone: "of-" + path.Base(r.URL.Path)}
					_ = json.NewEncoder(w).Encode(corev1.Node{ObjectMeta: metav1.ObjectMeta{Labels: labels}}) // the client reports a failure
				}
			}))
			defer fakeAPI.Close()
			clients, err := kube.New(&rest.Config{Host: fakeAPI.URL}, "test")
			require.NoError(t, err)
			var reader domains.NodeReader
			for range 2 {
				require.Equal(t, c.zones, reader.Zones(t.Context(), clients, pods))
			}
			require.Equal(t, c.requests, requests.Load())
		})
	}
}

func TestNodesOfOneNameAreReadFromTheirOwnClusters(t *testing.T) {
	t.Parallel()
	members, pods := map[string]*kube.Clients{}, map[int]*corev1.Pod{}
	for i, cluster := range []string{"a", "b", "denied"} {
		fakeAPI := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if w.Header().Set("Content-Type", "application/json"); cluster == "denied" || r.URL.Path != "/api/v1/nodes/worker" {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			_ = json.NewEncoder(w).Encode(corev1.Node{ObjectMeta: podOn("", "zone-"+cluster).ObjectMeta}) // the client reports a failure
		}))
		t.Cleanup(fakeAPI.Close)
		clients, err := kube.New(&rest.Config{Host: fakeAPI.URL}, "test")
		require.NoError(t, err)
		members[cluster], pods[i] = clients, podOn("worker", "")
		kube.SetPodCluster(pods[i], cluster)
	}
	own := &kube.Clients{MemberClusters: func() (map[string]*kube.Clients, error) { return members, nil }}
	require.Equal(t, domains.Zones{"a/worker": "zone-a", "b/worker": "zone-b"}, new(domains.NodeReader).Zones(t.Context(), own, pods))
}
