package census

import (
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/proxy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// PodProxy is an http.RoundTripper that sends requests for the network's nodes through the pod proxy of each
// node's API server.
type PodProxy struct {
	others http.RoundTripper
	nodes  http.RoundTripper
	pods   map[string]string // by the host and port of their RPC URLs
}

// NewPodProxy returns the transport for a process outside the clusters. Requests to other addresses go to the
// witnesses of spec.chain.witnesses.
func NewPodProxy(c *kube.Clients, n *v1alpha1.ValidatorNetwork) *PodProxy {
	return podProxy(c, n, kube.FromOutside{Clients: c}, func(string, *url.URL) bool { return true })
}

// AcrossClusters returns the client options with which a pod reaches nodes in other clusters, whose DNS names
// resolve only there. It returns none for a single-cluster network.
func AcrossClusters(c *kube.Clients, n *v1alpha1.ValidatorNetwork) []comet.Option {
	if !roster.OrderOf(n).Spread() {
		return nil
	}
	return []comet.Option{comet.Through(podProxy(c, n, direct, func(cluster string, rpc *url.URL) bool {
		return cluster != c.Cluster && kube.Internal(rpc, c.Namespace)
	}))}
}

// direct is shared, so that a long-running process reuses its connections.
var direct = proxy.Transport()

func podProxy(
	c *kube.Clients, n *v1alpha1.ValidatorNetwork, others http.RoundTripper, proxied func(cluster string, rpc *url.URL) bool,
) *PodProxy {
	p := &PodProxy{others: others, nodes: workload.ToNodes(c, n), pods: map[string]string{}}
	order := roster.OrderOf(n)
	ordinals := order.Further()
	for o := range ordinalLimit(n) {
		ordinals = append(ordinals, o)
	}
	for _, o := range ordinals {
		if u, err := url.Parse(string(Endpoint(n, o))); err == nil && p.pods[u.Host] == "" && proxied(order.Cluster(o), u) {
			p.pods[u.Host] = order.Pod(o)
		}
	}
	return p
}

// ordinalLimit returns an upper bound for the validators' pod ordinals. A StatefulSet's ordinals may start above
// 0, and the pods of retired validators may still run.
func ordinalLimit(n *v1alpha1.ValidatorNetwork) int {
	most := int(n.Spec.Safety.MaxValidators) + len(roster.Retired(n))
	for _, e := range n.Status.Roster {
		most = max(most, int(e.Ordinal)+1+int(n.Spec.Safety.MaxValidators))
	}
	return max(most, len(n.Spec.Workload.Names))
}

// RoundTrip implements http.RoundTripper.
func (p *PodProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	pod, ok := p.pods[r.URL.Host]
	if !ok {
		return p.others.RoundTrip(r)
	}
	there := r.Clone(r.Context())
	there.URL.Host = net.JoinHostPort(pod, r.URL.Port())
	answer, err := p.nodes.RoundTrip(there)
	if err != nil {
		return nil, fmt.Errorf("through the API server: %w", err)
	}
	return answer, nil
}
