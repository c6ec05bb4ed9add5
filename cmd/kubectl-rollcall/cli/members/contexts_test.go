package members

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// fakeContexts returns contexts that lead to fake API servers, each of which claims a member's name.
func fakeContexts(t *testing.T, claims map[string]string) Contexts {
	t.Helper()
	c := Contexts{Kubeconfig: *clientcmdapi.NewConfig(), Own: kube.Failing(errors.New("unused"), "chain"), Selected: "a"}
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

// fakeLink is a connection whose requests time out while it is cut.
type fakeLink struct{ cut atomic.Bool }

func (l *fakeLink) probe(context.Context) error {
	if !l.cut.Load() {
		return nil
	}
	<-time.After(kube.RequestTimeout)
	return context.DeadlineExceeded
}

func (l *fakeLink) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{Body: http.NoBody}, l.probe(r.Context())
}

func TestASilentMemberCostsOneTimeoutAndIsUsedWhenItReturns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		link, start := &fakeLink{}, time.Now()
		g := newGuard(link, link.probe)
		request := func() error {
			defer synctest.Wait()
			answer, err := g.RoundTrip(&http.Request{})
			if err != nil {
				return err
			}
			return answer.Body.Close()
		}
		link.cut.Store(true)
		for range 5 {
			require.ErrorIs(t, request(), context.DeadlineExceeded)
		}
		require.Equal(t, kube.RequestTimeout, time.Since(start))
		link.cut.Store(false)
		<-time.After(2 * kube.RequestTimeout) // of the fake clock: the pending probe ends
		_ = request()                         // starts the next probe
		require.NoError(t, request())
	})
}
