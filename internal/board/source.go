package board

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file connects the board to the API server and the chain nodes. A process in the cluster reaches the nodes
// directly, and the kubectl plugin reaches them through the API server's pod proxy.

// DataSource has the functions with which a board reads the cluster and the chain.
type DataSource struct {
	Network func(context.Context) (*v1alpha1.ValidatorNetwork, error)
	// Lock returns the state of the lock that admits one operation at a time.
	Lock func(context.Context, *v1alpha1.ValidatorNetwork) (lock.HolderState, error)
	// Pods returns the pods by ordinal. It also returns the ordinals of the nodes whose Kubernetes clusters cannot be
	// read.
	Pods func(context.Context, *v1alpha1.ValidatorNetwork) (map[int]*corev1.Pod, roster.Ordinals, error)
	// Zones returns the zones of the pods' Kubernetes nodes. If it is nil, the page does not show how the voting power is spread over
	// Kubernetes nodes and zones.
	Zones func(context.Context, map[int]*corev1.Pod) domains.Zones
	// ChainClient returns a client for the nodes with the given ordinals. The endpoints of those nodes come first. If
	// this process cannot query the nodes, unsupported has the reason.
	ChainClient func(n *v1alpha1.ValidatorNetwork, ordinals []int) (
		nodes chain.Observer, endpoints []chain.Endpoint, unsupported string, err error,
	)
	// Diagnose finds the cause of a halt. The function can be nil, and so can its result.
	Diagnose func(context.Context, *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error)
	// Census returns the observed state of every validator's pod, node and stake. The function can be nil, and so can its result.
	Census func(context.Context, *v1alpha1.ValidatorNetwork) (*census.Census, error)
}

// InClusterSource returns the source for a process in the cluster, which connects to the nodes directly.
func InClusterSource(session *step.Session) DataSource {
	source := apiServerSource(session)
	source.addCensusFuncs(session, inClusterCollector)
	source.ChainClient = func(vnet *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
		var endpoints []chain.Endpoint
		for _, ordinal := range ordinals {
			endpoints = append(endpoints, census.Endpoint(vnet, ordinal))
		}
		_, witnesses := census.WitnessesOf(vnet)
		endpoints = append(endpoints, witnesses...)
		options := append(census.CrossClusterOptions(session.Clients, vnet), comet.WithThirdPartyNodes(witnesses...))
		adapter, err := adapters.New(vnet.Spec.Chain, endpoints, options...)
		return adapter, endpoints, "", err
	}
	return source
}

// PluginSource returns the source for the kubectl plugin. It reaches the nodes only through the API server's pod proxy.
// Requests to the witnesses go through kube.OutsideClusterTransport, which restricts the addresses that the plugin contacts.
func PluginSource(session *step.Session) DataSource {
	source := apiServerSource(session)
	source.addCensusFuncs(session, pluginCollector)
	source.ChainClient = func(vnet *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
		if kind := vnet.Spec.Chain.Adapter; !adapters.UsesCometBFT(kind) {
			return nil, nil, "With adapter " + kind + ", the chain nodes can be queried only from inside the cluster.", nil
		}
		collector, err := NewProxiedCollector(session.Clients, vnet, ordinals)
		if err != nil {
			return nil, nil, "", err
		}
		return collector.Adapter, collector.Adapter.Endpoints(), "", nil
	}
	return source
}

// NewProxiedCollector returns a client that reads the state of a CometBFT chain's nodes only through the API server's
// pod proxy. It queries the nodes with the given ordinals, and the witnesses.
func NewProxiedCollector(clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, ordinals []int) (*census.Collector, error) {
	var endpoints []chain.Endpoint
	for _, o := range ordinals {
		endpoint, err := podEndpoint(vnet, o)
		if err != nil {
			return nil, err
		}
		endpoints = append(endpoints, endpoint)
	}
	witnesses, witnessEndpoints := census.WitnessesOf(vnet)
	for _, o := range roster.FollowersOf(vnet) { // a witness that is one of the network's own pods also needs the pod proxy
		if i := slices.IndexFunc(witnesses, func(w census.Witness) bool { return w.Endpoint == census.Endpoint(vnet, o) }); i >= 0 {
			witnesses[i].Endpoint, witnesses[i].Err = podEndpoint(vnet, o)
		}
	}
	transport := splitTransport{
		podProxy:         workload.NewNodeTransport(clients, vnet),
		witnessTransport: kube.OutsideClusterTransport{Clients: clients},
		witnesses:        witnessEndpoints,
	}
	adapter, err := adapters.New(vnet.Spec.Chain, append(endpoints, witnessEndpoints...),
		comet.WithTransport(transport), comet.WithThirdPartyNodes(witnessEndpoints...))
	if err != nil {
		return nil, err
	}
	route := func(ordinal int) chain.Endpoint {
		endpoint, _ := podEndpoint(vnet, ordinal) // the same URL template has been parsed without error above
		return endpoint
	}
	return &census.Collector{Clients: clients, Network: vnet, Workload: workload.NewAllowingUnreadable(clients, vnet),
		Layout: roster.LayoutOf(vnet), Adapter: adapter, EndpointOverride: route, Witnesses: witnesses}, nil
}

// splitTransport sends the requests for witnesses through one transport, and all other requests through the pod
// proxy.
type splitTransport struct {
	podProxy, witnessTransport http.RoundTripper
	witnesses                  []chain.Endpoint
}

// RoundTrip implements http.RoundTripper.
func (t splitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, endpoint := range t.witnesses {
		if u, err := comet.ParseEndpoint(endpoint); err == nil && u.Host == r.URL.Host {
			return t.witnessTransport.RoundTrip(r)
		}
	}
	return t.podProxy.RoundTrip(r)
}

// podEndpoint returns a node's RPC endpoint with its pod's name as the host, as workload.NewNodeTransport requires. It drops the
// URL's password. That password is meant for a reverse proxy in front of the node, which a request to the pod bypasses.
func podEndpoint(vnet *v1alpha1.ValidatorNetwork, ordinal int) (chain.Endpoint, error) {
	u, err := comet.ParseEndpoint(chain.Endpoint(strings.ReplaceAll(string(census.Endpoint(vnet, ordinal)), chain.PasswordPlaceholder, "")))
	if err != nil {
		return "", err
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	podURL := url.URL{Scheme: u.Scheme, Host: roster.LayoutOf(vnet).PodName(ordinal) + ":" + port, Path: u.Path}
	return chain.Endpoint(podURL.String()), nil
}

// apiServerSource returns a DataSource with the functions that read from the API server.
func apiServerSource(session *step.Session) DataSource {
	// lockReader is reused between polls, because it keeps state from its earlier reads.
	var lockName string
	var lockReader *lock.Lock
	var zoneReader domains.NodeReader
	return DataSource{
		Zones: func(ctx context.Context, pods map[int]*corev1.Pod) domains.Zones {
			return zoneReader.Zones(ctx, session.Clients, pods)
		},
		Network: session.Store.Get,
		Lock: func(ctx context.Context, vnet *v1alpha1.ValidatorNetwork) (lock.HolderState, error) {
			if lockReader == nil || lockName != vnet.Spec.Lock.Name {
				var err error
				lockReader, err = session.NewReadOnlyLock(vnet)
				if err != nil {
					return lock.HolderState{}, err
				}
				lockName = vnet.Spec.Lock.Name
			}
			return lockReader.InspectHolder(ctx)
		},
		Pods: func(ctx context.Context, vnet *v1alpha1.ValidatorNetwork) (map[int]*corev1.Pod, roster.Ordinals, error) {
			nodeStates, err := workload.NewAllowingUnreadable(session.Clients, vnet).List(ctx)
			if err != nil {
				return nil, nil, err
			}
			return nodeStates.Pods(), nodeStates.UnreadableNodes(), nil
		},
	}
}
