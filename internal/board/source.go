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

// Source is where a board's facts come from.
type Source struct {
	Network func(context.Context) (*v1alpha1.ValidatorNetwork, error)
	Lock    func(context.Context, *v1alpha1.ValidatorNetwork) (lock.Standing, error)
	// Pods also returns the nodes whose clusters cannot be read.
	Pods func(context.Context, *v1alpha1.ValidatorNetwork) (map[int]*corev1.Pod, roster.Ordinals, error)
	// Zones returns the zones of the pods' Kubernetes nodes. Without it no failure domains are shown.
	Zones func(context.Context, map[int]*corev1.Pod) domains.Zones
	// Nodes returns a client for the nodes of the ordinals, whose endpoints come first, or why this process cannot reach them.
	Nodes func(n *v1alpha1.ValidatorNetwork, ordinals []int) (nodes chain.Observer, endpoints []chain.Endpoint, unasked string, err error)
	// Diagnose finds the cause of a halt. It may be nil, or return no diagnosis.
	Diagnose func(context.Context, *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error)
	// Census takes a full census. It may be nil, or return no census.
	Census func(context.Context, *v1alpha1.ValidatorNetwork) (*census.Census, error)
}

// Inside is the source of a process in the cluster, which reaches the nodes themselves.
func Inside(s *step.Session) Source {
	all := from(s)
	all.queryWith(s, takerInside)
	all.Nodes = func(n *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
		var es []chain.Endpoint
		for _, o := range ordinals {
			es = append(es, census.Endpoint(n, o))
		}
		_, witnesses := census.WitnessesOf(n)
		es = append(es, witnesses...)
		a, err := adapters.New(n.Spec.Chain, es, append(census.AcrossClusters(s.Clients, n), comet.Witnesses(witnesses...))...)
		return a, es, "", err
	}
	return all
}

// Outside is the source of a person's process. It reaches the nodes only through the API
// server's proxy to their pods, and the witnesses only as kube.FromOutside allows.
func Outside(s *step.Session) Source {
	all := from(s)
	all.queryWith(s, takerOutside)
	all.Nodes = func(n *v1alpha1.ValidatorNetwork, ordinals []int) (chain.Observer, []chain.Endpoint, string, error) {
		if kind := n.Spec.Chain.Adapter; !adapters.OnCometBFT(kind) {
			return nil, nil, "With adapter " + kind + ", the chain nodes can be queried only from inside the cluster.", nil
		}
		t, err := ThroughAPIServer(s.Clients, n, ordinals)
		if err != nil {
			return nil, nil, "", err
		}
		return t.Adapter, t.Adapter.Endpoints(), "", nil
	}
	return all
}

// ThroughAPIServer returns a census taker that reaches the nodes of a chain on CometBFT only
// through the API server's proxy to their pods. Its adapter queries the nodes of the ordinals,
// and the witnesses.
func ThroughAPIServer(c *kube.Clients, n *v1alpha1.ValidatorNetwork, ordinals []int) (*census.Taker, error) {
	var es []chain.Endpoint
	for _, o := range ordinals {
		e, err := throughPod(n, o)
		if err != nil {
			return nil, err
		}
		es = append(es, e)
	}
	witnesses, usable := census.WitnessesOf(n)
	for _, o := range roster.FollowersOf(n) { // a witness that is a follower is reached like any node of the network
		if i := slices.IndexFunc(witnesses, func(w census.Witness) bool { return w.Endpoint == census.Endpoint(n, o) }); i >= 0 {
			witnesses[i].Endpoint, witnesses[i].Err = throughPod(n, o)
		}
	}
	way := outsideWay{nodes: workload.ToNodes(c, n), others: kube.FromOutside{Clients: c}, witnesses: usable}
	a, err := adapters.New(n.Spec.Chain, append(es, usable...), comet.Through(way), comet.Witnesses(usable...))
	if err != nil {
		return nil, err
	}
	route := func(ordinal int) chain.Endpoint {
		e, _ := throughPod(n, ordinal) // the template is the one that was just parsed
		return e
	}
	return &census.Taker{Clients: c, Network: n, Workload: workload.NewPartial(c, n), Order: roster.OrderOf(n), Adapter: a, Route: route, Witnesses: witnesses}, nil
}

// outsideWay separates the requests to witnesses from those to the validators' nodes.
type outsideWay struct {
	nodes, others http.RoundTripper
	witnesses     []chain.Endpoint
}

// RoundTrip implements http.RoundTripper.
func (w outsideWay) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, e := range w.witnesses {
		if u, err := comet.URL(e); err == nil && u.Host == r.URL.Host {
			return w.others.RoundTrip(r)
		}
	}
	return w.nodes.RoundTrip(r)
}

// throughPod is a validator's RPC as workload.ToNodes takes it. A password is for a proxy in
// front of the node, where this doesn't lead.
func throughPod(n *v1alpha1.ValidatorNetwork, ordinal int) (chain.Endpoint, error) {
	u, err := comet.URL(chain.Endpoint(strings.ReplaceAll(string(census.Endpoint(n, ordinal)), chain.Password, "")))
	if err != nil {
		return "", err
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	there := url.URL{Scheme: u.Scheme, Host: roster.OrderOf(n).Pod(ordinal) + ":" + port, Path: u.Path}
	return chain.Endpoint(there.String()), nil
}

func from(s *step.Session) Source {
	var of string // the lock that is open: it remembers what it has seen
	var l *lock.Lock
	var nodes domains.NodeReader
	return Source{
		Zones: func(ctx context.Context, pods map[int]*corev1.Pod) domains.Zones {
			return nodes.Zones(ctx, s.Clients, pods)
		},
		Network: s.Store.Get,
		Lock: func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (lock.Standing, error) {
			if l == nil || of != n.Spec.Lock.Name {
				var err error
				if l, err = s.LockView(n); err != nil {
					return lock.Standing{}, err
				}
				of = n.Spec.Lock.Name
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
