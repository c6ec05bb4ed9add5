package locktest

import (
	"net/http"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// Client returns clients for one cluster, and the transport that injects faults into their requests.
func Client(t testing.TB, s kubetest.Site) (*kube.Clients, *Network) {
	t.Helper()
	n := &Network{}
	return s.Clients(t, t.Name(), func(c *rest.Config) {
		c.Wrap(func(next http.RoundTripper) http.RoundTripper {
			n.next = next
			return n
		})
	}), n
}
