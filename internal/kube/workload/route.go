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

// ToNodes returns a transport that reaches a network's nodes through the API server, like kube.ToPods. A request's host
// must be a result of Order.Pod. The request goes to the node's current pod, and to its podPort if that is set.
func ToNodes(c *kube.Clients, n *v1alpha1.ValidatorNetwork) http.RoundTripper {
	r := &router{clients: c, order: roster.OrderOf(n), ordinals: map[string]int{}, pods: map[int]string{}}
	for _, node := range n.Spec.Workload.Nodes {
		if ordinal, ok := r.order.Ordinal(node.Name); ok {
			r.ordinals[r.order.Pod(ordinal)] = ordinal
		}
	}
	if r.order.Spread() || len(n.Spec.Workload.Followers) > 0 {
		for _, ordinal := range r.order.Separate() {
			r.ordinals[r.order.Pod(ordinal)] = ordinal
		}
	}
	return r
}

type router struct {
	clients  *kube.Clients
	order    roster.Order
	ordinals map[string]int // by host

	mu   sync.Mutex
	pods map[int]string // the current pods of nodes whose pod names vary; dropped when a request fails
}

// RoundTrip implements http.RoundTripper.
func (r *router) RoundTrip(request *http.Request) (*http.Response, error) {
	pod, port := request.URL.Hostname(), request.URL.Port()
	ordinal, ok := r.ordinals[pod] // otherwise a pod of the shared StatefulSet, like ordinal 0
	proxy := kube.ToPods{Clients: r.clients.In(r.order.Cluster(ordinal))}
	if !ok {
		return proxy.RoundTrip(request)
	}
	if own := r.order.Node(ordinal).PodPort; own != 0 {
		port = strconv.Itoa(int(own))
	}
	if r.order.PodNameVaries(ordinal) {
		pod = r.known(ordinal)
		if pod == "" {
			p, err := selectPod(request.Context(), r.clients, r.order, ordinal)
			if err != nil {
				return nil, err
			}
			pod = p.Name
			r.remember(ordinal, pod)
		}
	}
	forwarded := request.Clone(request.Context())
	forwarded.URL.Host = net.JoinHostPort(pod, port)
	response, err := proxy.RoundTrip(forwarded)
	if err != nil {
		r.remember(ordinal, "")
	}
	return response, err
}

func (r *router) known(ordinal int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pods[ordinal]
}

func (r *router) remember(ordinal int, pod string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pods[ordinal] = pod
}
