package sim

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file connects a process to the API server of each cluster, and to the nodes behind it.

// link is the cluster.Caller of a process for one cluster.
type link struct {
	*process
	to *member
}

// connect returns the clients of the process's own cluster, which lead to those of the other members.
func (p *process) connect() (own *kube.Clients, config *rest.Config) {
	members := map[string]*kube.Clients{}
	for _, m := range p.w.clusters {
		p.transports = append(p.transports, link{p, m}.failingFast())
		clients, c, err := m.Connect(link{p, m})
		p.w.must(err)
		members[m.name] = clients
		if m == p.job.cluster {
			own, config = clients, c
		}
	}
	if p.w.Clusters > 0 {
		own.Cluster, own.MemberClusters = p.job.cluster.name, func() (map[string]*kube.Clients, error) { return members, nil }
		p.job.common.Cluster, p.job.common.ClustersKubeconfig = own.Cluster, "substituted"
	}
	return own, config
}

// Connected implements cluster.Caller.
func (l link) Connected() bool { return l.w.reaches(l.job.cluster, l.to) }

// Read implements cluster.Caller.
func (l link) Read(ctx context.Context, serve func() error) error {
	// A read of all members can end before the last answer, so the Go scheduler must not decide their order.
	if l.to != l.job.cluster {
		l.w.clock.Yield(l.job.name + l.to.suffix() + " read")
	}
	if err := l.cross(ctx, "/apis"); err != nil {
		return err
	}
	return l.read(ctx, serve)
}

// Write implements cluster.Caller. A write that is under way when a partition begins takes effect, and loses its reply.
func (l link) Write(ctx context.Context, w cluster.Write, serve func() error) error {
	if err := l.cross(ctx, "/apis"); err != nil {
		return err
	}
	if err := l.write(ctx, l.to, w, serve); err != nil {
		return err
	}
	return l.cross(ctx, "/apis")
}

// hosts makes the address of each link unique, because kube.EnableFailFast keeps its state for the whole test process.
var hosts atomic.Int64

// failingFast returns the link behind the transport that kube.ClientsByContext gives another member.
func (l link) failingFast() http.RoundTripper {
	if l.to == l.job.cluster || !l.w.SilentCuts {
		return l
	}
	config := &rest.Config{Host: strconv.FormatInt(hosts.Add(1), 10)}
	kube.EnableFailFast(config)
	return config.WrapTransport(l)
}

// cross returns the error of a request for a path that a partition blocks.
func (l link) cross(ctx context.Context, path string) error {
	if l.w.Clusters == 0 {
		return nil
	}
	response, err := l.transports[l.to.index].RoundTrip((&http.Request{URL: &url.URL{Path: path}}).WithContext(ctx))
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// RoundTrip gives an empty response. In a partition it fails: at once, or with SilentCuts at the deadline.
func (l link) RoundTrip(r *http.Request) (*http.Response, error) {
	var connected bool
	switch l.w.do(func() { connected = l.Connected() }); {
	case connected:
		return &http.Response{Body: http.NoBody}, nil
	case !l.w.SilentCuts:
		return nil, errRefused
	}
	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-time.After(kube.RequestTimeout - time.Duration(1+l.to.index)*time.Microsecond): // apart from every other timer
		return nil, errNoRoute
	}
}

// route returns the endpoint of a node in the cluster that an order gives it. A node in another cluster than
// the process is behind that cluster's pod proxy.
func (p *process) route(ctx context.Context, order roster.Layout, e chain.Endpoint) (chain.Endpoint, error) {
	if !order.IsMultiCluster() {
		return e, nil
	}
	ordinal, known := order.Ordinal(strings.TrimSuffix(strings.TrimPrefix(string(e), "http://"), "-node-0"))
	if !known {
		return e, nil
	}
	to := p.w.memberNamed(order.Cluster(ordinal))
	e = chain.Endpoint(to.host(string(e)))
	if to == p.job.cluster {
		return e, nil
	}
	return e, link{p, to}.cross(ctx, "/proxy")
}
