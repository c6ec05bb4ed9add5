package members

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// fakeContexts returns contexts that lead to fake API servers, each of which claims a member's name.
func fakeContexts(t *testing.T, claims map[string]string) Contexts {
	t.Helper()
	c := Contexts{Kubeconfig: *clientcmdapi.NewConfig(), Own: kube.NewFailingClients(errors.New("unused"), "chain"), Selected: "a"}
	for name, claimed := range claims {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"apiVersion":"v1","kind":"ConfigMap","data":{"name":%q}}`, claimed)
		}))
		t.Cleanup(server.Close)
		c.Kubeconfig.Clusters[name], c.Kubeconfig.Contexts[name] = &clientcmdapi.Cluster{Server: server.URL}, &clientcmdapi.Context{Cluster: name}
	}
	return c
}

func TestAContextThatLeadsElsewhereIsNotRead(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"a", "b", "c", "d"}, Default: "a"}
	own, all := fakeContexts(t, map[string]string{"b": "b", "c": "b", "unrelated": ""}).Reach(t.Context(), n)
	require.Equal(t, "a", own)
	require.NotContains(t, all, "unrelated")
	_, err := storedName(t.Context(), all["b"])
	require.NoError(t, err)
	_, err = storedName(t.Context(), all["c"])
	require.ErrorContains(t, err, "context c leads to the same cluster as member b")
	_, err = storedName(t.Context(), all["d"])
	require.ErrorContains(t, err, `no context named "d"`)
}

func TestANetworkThatOnlyReplicatesItsStateNeedsNoContexts(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"east", "west", "north"}}
	_, all := fakeContexts(t, nil).Reach(t.Context(), n)
	require.Nil(t, all)
}
