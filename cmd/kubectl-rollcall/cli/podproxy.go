package cli

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// podProxy carries requests for the validators' nodes through the API server's
// proxy to their pods: the names of nodes are known inside of the cluster only.
// Any other address is a witness's.
type podProxy struct {
	others http.RoundTripper
	nodes  http.RoundTripper
	pods   map[string]string // by the host and port that spec.chain.rpc gives them
}

func newPodProxy(c *kube.Clients, n *v1alpha1.ValidatorNetwork) *podProxy {
	p := &podProxy{others: kube.FromOutside{Clients: c}, nodes: workload.ToNodes(c, n), pods: map[string]string{}}
	order := roster.OrderOf(n)
	ordinals := order.Further()
	for o := range mostPods(n) {
		ordinals = append(ordinals, o)
	}
	for _, o := range ordinals {
		if u, err := url.Parse(string(census.Endpoint(n, o))); err == nil {
			p.pods[u.Host] = order.Pod(o)
		}
	}
	return p
}

// mostPods is above the ordinal of each validator. A StatefulSet may begin above 0, and some
// that are retired run on.
func mostPods(n *v1alpha1.ValidatorNetwork) int {
	most := int(n.Spec.Safety.MaxValidators) + len(roster.Retired(n))
	for _, e := range n.Status.Roster {
		most = max(most, int(e.Ordinal)+1+int(n.Spec.Safety.MaxValidators))
	}
	return max(most, len(n.Spec.Workload.Names))
}

// RoundTrip implements http.RoundTripper.
func (p *podProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	pod, ok := p.pods[r.URL.Host]
	if !ok {
		return p.others.RoundTrip(r)
	}
	there := r.Clone(r.Context())
	there.URL.Host = pod + ":" + r.URL.Port()
	answer, err := p.nodes.RoundTrip(there)
	if err != nil {
		return nil, fmt.Errorf("through the API server: %w", err)
	}
	return answer, nil
}
