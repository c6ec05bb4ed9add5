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

// This file routes RPC requests to chain nodes whose addresses the process cannot reach directly. That is the case
// for a process outside Kubernetes, and for a pod in a different cluster than the chain node.

// PodProxy is an http.RoundTripper that sends requests for the network's nodes through the pods/proxy subresource of
// the Kubernetes API server, in the cluster that runs the node.
type PodProxy struct {
	fallback       http.RoundTripper // for requests that are not addressed to one of the pods
	apiServerProxy http.RoundTripper
	pods           map[string]string // pod names, by the host and port of their RPC URLs
}

// NewPodProxy returns the transport for a process outside the clusters. Requests to addresses other than the
// network's nodes, such as the RPC nodes in spec.chain.witnesses, use kube.OutsideClusterTransport.
func NewPodProxy(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) *PodProxy {
	return buildPodProxy(clients, vnet, kube.OutsideClusterTransport{Clients: clients}, func(string, *url.URL) bool { return true })
}

// CrossClusterOptions returns the client options with which a pod reaches nodes in other clusters, whose DNS names
// resolve only there. It returns none for a single-cluster network.
func CrossClusterOptions(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork) []comet.Option {
	if !roster.LayoutOf(vnet).IsMultiCluster() {
		return nil
	}
	return []comet.Option{comet.WithTransport(buildPodProxy(clients, vnet, directTransport, func(cluster string, rpc *url.URL) bool {
		return cluster != clients.Cluster && kube.IsClusterInternalURL(rpc, clients.Namespace)
	}))}
}

// directTransport is shared, so that a long-running process reuses its connections.
var directTransport = proxy.Transport()

func buildPodProxy(
	clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, fallback http.RoundTripper, needsProxy func(cluster string, rpc *url.URL) bool,
) *PodProxy {
	transport := &PodProxy{fallback: fallback, apiServerProxy: workload.NewNodeTransport(clients, vnet), pods: map[string]string{}}
	layout := roster.LayoutOf(vnet)
	// Collect every node that could exist: the auxiliary nodes (such as sentries), and all possible validators.
	ordinals := layout.AuxiliaryNodes()
	for ordinal := range ordinalLimit(vnet) {
		ordinals = append(ordinals, ordinal)
	}
	for _, ordinal := range ordinals {
		if rpcURL, err := url.Parse(string(Endpoint(vnet, ordinal))); err == nil &&
			transport.pods[rpcURL.Host] == "" && needsProxy(layout.Cluster(ordinal), rpcURL) {
			transport.pods[rpcURL.Host] = layout.PodName(ordinal)
		}
	}
	return transport
}

// ordinalLimit returns an upper bound for the validators' pod ordinals. The bound can exceed the validator count,
// because a StatefulSet's ordinals may start above 0, and the pods of removed (retired) validators may still run.
func ordinalLimit(vnet *v1alpha1.ValidatorNetwork) int {
	limit := int(vnet.Spec.Safety.MaxValidators) + len(roster.RetiredNames(vnet))
	for _, entry := range vnet.Status.Roster {
		limit = max(limit, int(entry.Ordinal)+1+int(vnet.Spec.Safety.MaxValidators))
	}
	return max(limit, len(vnet.Spec.Workload.Names))
}

// RoundTrip implements http.RoundTripper.
func (p *PodProxy) RoundTrip(request *http.Request) (*http.Response, error) {
	pod, ok := p.pods[request.URL.Host]
	if !ok {
		return p.fallback.RoundTrip(request)
	}
	proxied := request.Clone(request.Context())
	proxied.URL.Host = net.JoinHostPort(pod, request.URL.Port())
	response, err := p.apiServerProxy.RoundTrip(proxied)
	if err != nil {
		return nil, fmt.Errorf("through the API server: %w", err)
	}
	return response, nil
}
