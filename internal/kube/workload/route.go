package workload

import (
	"net"
	"net/http"
	"strconv"
	"sync"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// NewNodeTransport returns a transport that reaches a network's chain nodes through the API server's pod proxy. A
// request's host must be the pod name that package roster derives for the node. For a Deployment or a selector, whose
// real pod names vary, the transport looks up the current pod. If the node's entry in spec.workload.nodes sets podPort,
// that port replaces the request's port.
func NewNodeTransport(c *kube.Clients, vnet *v1alpha1.ValidatorNetwork) http.RoundTripper {
	transport := &router{clients: c, layout: roster.LayoutOf(vnet), ordinals: map[string]int{}, pods: map[int]string{}}
	for _, node := range vnet.Spec.Workload.Nodes {
		if ordinal, ok := transport.layout.Ordinal(node.Name); ok {
			transport.ordinals[transport.layout.PodName(ordinal)] = ordinal
		}
	}
	if transport.layout.IsMultiCluster() || len(vnet.Spec.Workload.Followers) > 0 {
		for _, ordinal := range transport.layout.NamedNodes() {
			transport.ordinals[transport.layout.PodName(ordinal)] = ordinal
		}
	}
	return transport
}

type router struct {
	clients  *kube.Clients
	layout   roster.Layout
	ordinals map[string]int // by host

	mu   sync.Mutex
	pods map[int]string // the current pods of nodes whose pod names vary; dropped when a request fails
}

// RoundTrip implements http.RoundTripper.
func (r *router) RoundTrip(request *http.Request) (*http.Response, error) {
	pod, port := request.URL.Hostname(), request.URL.Port()
	// A host that is not in r.ordinals is a pod of the validators' shared StatefulSet. ordinal is then 0, which selects
	// that StatefulSet's cluster.
	ordinal, isListed := r.ordinals[pod]
	proxy := kube.PodProxyTransport{Clients: r.clients.ForCluster(r.layout.Cluster(ordinal))}
	if !isListed {
		return proxy.RoundTrip(request)
	}
	if podPort := r.layout.NodeSpec(ordinal).PodPort; podPort != 0 {
		port = strconv.Itoa(int(podPort))
	}
	if r.layout.PodNameVaries(ordinal) {
		pod = r.cachedPod(ordinal)
		if pod == "" {
			p, err := selectPod(request.Context(), r.clients, r.layout, ordinal)
			if err != nil {
				return nil, err
			}
			pod = p.Name
			r.cachePod(ordinal, pod)
		}
	}
	forwarded := request.Clone(request.Context())
	forwarded.URL.Host = net.JoinHostPort(pod, port)
	response, err := proxy.RoundTrip(forwarded)
	if err != nil {
		r.cachePod(ordinal, "")
	}
	return response, err
}

func (r *router) cachedPod(ordinal int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pods[ordinal]
}

func (r *router) cachePod(ordinal int, pod string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pods[ordinal] = pod
}
