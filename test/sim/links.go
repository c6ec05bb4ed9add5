package sim

import (
	"context"
	"strings"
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
		clients, c, err := m.Connect(link{p, m})
		p.w.must(err)
		if members[m.name] = clients; m == p.job.cluster {
			own, config = clients, c
		}
	}
	if p.w.Clusters > 0 {
		own.Cluster, own.Members = p.job.cluster.name, func() (map[string]*kube.Clients, error) { return members, nil }
		p.job.common.Cluster, p.job.common.ClustersKubeconfig = own.Cluster, "substituted"
	}
	return own, config
}

// Connected implements cluster.Caller.
func (l link) Connected() bool { return l.w.reaches(l.job.cluster, l.to) }

// Read implements cluster.Caller.
func (l link) Read(ctx context.Context, serve func() error) error {
	if err := l.cross(ctx); err != nil {
		return err
	}
	return l.read(ctx, serve)
}

// Write implements cluster.Caller. A write that is under way when a partition begins takes effect, and loses its reply.
func (l link) Write(ctx context.Context, w cluster.Write, serve func() error) error {
	if err := l.cross(ctx); err != nil {
		return err
	}
	if err := l.write(ctx, l.to, w, serve); err != nil {
		return err
	}
	return l.cross(ctx)
}

// cross fails a request that a partition blocks: at once, or with SilentCuts at its deadline.
func (l link) cross(ctx context.Context) error {
	connected := true
	if l.w.Clusters > 0 {
		l.w.do(func() { connected = l.Connected() })
	}
	switch {
	case connected:
		return nil
	case !l.w.SilentCuts:
		return errRefused
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(kube.RequestTimeout - time.Duration(1+l.to.index)*time.Microsecond): // apart from every other timer
		return errNoRoute
	}
}

// route returns the endpoint of a node in the cluster that an order gives it. A node in another cluster than
// the process is behind that cluster's pod proxy.
func (p *process) route(ctx context.Context, order roster.Order, e chain.Endpoint) (chain.Endpoint, error) {
	if !order.Spread() {
		return e, nil
	}
	ordinal, known := order.Ordinal(strings.TrimSuffix(strings.TrimPrefix(string(e), "http://"), "-node-0"))
	if !known {
		return e, nil
	}
	to := p.w.memberNamed(order.Cluster(ordinal))
	if e = chain.Endpoint(to.host(string(e))); to == p.job.cluster {
		return e, nil
	}
	return e, link{p, to}.cross(ctx)
}
