package locktest

import (
	"net/http"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// Client returns clients for one cluster, and the transport that injects faults into their requests.
func Client(t testing.TB, site kubetest.Site) (*kube.Clients, *FaultyTransport) {
	t.Helper()
	transport := &FaultyTransport{}
	return site.Clients(t, t.Name(), func(config *rest.Config) {
		config.Wrap(func(next http.RoundTripper) http.RoundTripper {
			transport.next = next
			return transport
		})
	}), transport
}
