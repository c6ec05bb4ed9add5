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

// Source has the functions with which a board reads the cluster and the chain.
type Source struct {
	Network func(context.Context) (*v1alpha1.ValidatorNetwork, error)
	Lock    func(context.Context, *v1alpha1.ValidatorNetwork) (lock.Standing, error)
	// Pods also returns the nodes whose clusters cannot be read.
	Pods func(context.Context, *v1alpha1.ValidatorNetwork) (map[int]*corev1.Pod, roster.Ordinals, error)
	// Zones returns the zones of the pods' Kubernetes nodes. Without it no failure domains are shown.
	Zones func(context.Context, map[int]*corev1.Pod) domains.Zones
	// Nodes returns a client for the nodes with the given ordinals (indexes in the network). The endpoints of those
	// nodes come first. If this process cannot query the nodes, unsupported has the reason.
	Nodes func(n *v1alpha1.ValidatorNetwork, ordinals []int) (
		nodes chain.Observer, endpoints []chain.Endpoint, unsupported string, err error,
	)
	// Diagnose finds the cause of a halt. It may be nil, or return no diagnosis.
	Diagnose func(context.Context, *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error)
	// Census queries the pod, node and stake of every validator. It may be nil, or return no census.
	Census func(context.Context, *v1alpha1.ValidatorNetwork) (*census.Census, error)
}

// Inside returns the source for a process in the cluster, which connects to the nodes directly.
func Inside(s *step.Session) Source {
	source := clusterSource(s)
	source.queryWith(s, takerInside)
	source.Nodes = func(n *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
		var endpoints []chain.Endpoint
		for _, o := range ordinals {
			endpoints = append(endpoints, census.Endpoint(n, o))
		}
		_, witnesses := census.WitnessesOf(n)
		endpoints = append(endpoints, witnesses...)
		a, err := adapters.New(n.Spec.Chain, endpoints, append(census.AcrossClusters(s.Clients, n), comet.Witnesses(witnesses...))...)
		return a, endpoints, "", err
	}
	return source
}

// Outside returns the source for the kubectl plugin. It reaches the nodes only through the API server's pod proxy.
// It reaches the witnesses (the RPC nodes in spec.chain.witnesses) only as kube.FromOutside allows.
func Outside(s *step.Session) Source {
	source := clusterSource(s)
	source.queryWith(s, takerOutside)
	source.Nodes = func(n *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
		if kind := n.Spec.Chain.Adapter; !adapters.OnCometBFT(kind) {
			return nil, nil, "With adapter " + kind + ", the chain nodes can be queried only from inside the cluster.", nil
		}
		t, err := ThroughAPIServer(s.Clients, n, ordinals)
		if err != nil {
			return nil, nil, "", err
		}
		return t.Adapter, t.Adapter.Endpoints(), "", nil
	}
	return source
}

// ThroughAPIServer returns a census taker that reaches the nodes of a chain on CometBFT only
// through the API server's proxy to their pods. Its adapter queries the nodes of the ordinals,
// and the witnesses.
func ThroughAPIServer(c *kube.Clients, n *v1alpha1.ValidatorNetwork, ordinals []int) (*census.Taker, error) {
	var endpoints []chain.Endpoint
	for _, o := range ordinals {
		e, err := podEndpoint(n, o)
		if err != nil {
			return nil, err
		}
		endpoints = append(endpoints, e)
	}
	witnesses, usable := census.WitnessesOf(n)
	for _, o := range roster.FollowersOf(n) { // a witness that is a follower is reached like any node of the network
		if i := slices.IndexFunc(witnesses, func(w census.Witness) bool { return w.Endpoint == census.Endpoint(n, o) }); i >= 0 {
			witnesses[i].Endpoint, witnesses[i].Err = podEndpoint(n, o)
		}
	}
	transport := splitTransport{nodes: workload.ToNodes(c, n), others: kube.FromOutside{Clients: c}, witnesses: usable}
	a, err := adapters.New(n.Spec.Chain, append(endpoints, usable...), comet.Through(transport), comet.Witnesses(usable...))
	if err != nil {
		return nil, err
	}
	route := func(ordinal int) chain.Endpoint {
		e, _ := podEndpoint(n, ordinal) // the template is the one that was just parsed
		return e
	}
	return &census.Taker{Clients: c, Network: n, Workload: workload.NewPartial(c, n),
		Order: roster.OrderOf(n), Adapter: a, Route: route, Witnesses: witnesses}, nil
}

// splitTransport sends the requests for witnesses through one transport, and all other requests through the pod
// proxy.
type splitTransport struct {
	nodes, others http.RoundTripper
	witnesses     []chain.Endpoint
}

// RoundTrip implements http.RoundTripper.
func (w splitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, e := range w.witnesses {
		if u, err := comet.URL(e); err == nil && u.Host == r.URL.Host {
			return w.others.RoundTrip(r)
		}
	}
	return w.nodes.RoundTrip(r)
}

// podEndpoint returns a node's RPC endpoint with its pod's name as the host, as workload.ToNodes requires. It drops
// the password, which is meant for a proxy in front of the node that this route bypasses.
func podEndpoint(n *v1alpha1.ValidatorNetwork, ordinal int) (chain.Endpoint, error) {
	u, err := comet.URL(chain.Endpoint(strings.ReplaceAll(string(census.Endpoint(n, ordinal)), chain.Password, "")))
	if err != nil {
		return "", err
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	podURL := url.URL{Scheme: u.Scheme, Host: roster.OrderOf(n).Pod(ordinal) + ":" + port, Path: u.Path}
	return chain.Endpoint(podURL.String()), nil
}

// clusterSource returns a Source with the functions that read from the API server.
func clusterSource(s *step.Session) Source {
	// The lock is reused between polls, because it keeps state from its earlier reads.
	var lockName string
	var l *lock.Lock
	var nodes domains.NodeReader
	return Source{
		Zones: func(ctx context.Context, pods map[int]*corev1.Pod) domains.Zones {
			return nodes.Zones(ctx, s.Clients, pods)
		},
		Network: s.Store.Get,
		Lock: func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (lock.Standing, error) {
			if l == nil || lockName != n.Spec.Lock.Name {
				var err error
				l, err = s.LockView(n)
				if err != nil {
					return lock.Standing{}, err
				}
				lockName = n.Spec.Lock.Name
			}
			return l.Look(ctx)
		},
		Pods: func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (map[int]*corev1.Pod, roster.Ordinals, error) {
			units, err := workload.NewPartial(s.Clients, n).List(ctx)
			if err != nil {
				return nil, nil, err
			}
			return units.Pods(), units.Unknown(), nil
		},
	}
}
