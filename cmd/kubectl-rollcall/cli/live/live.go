// Package live takes a census, which is a snapshot of every validator's pod, node, stake and signatures, from
// outside the cluster. It reaches the nodes through the API server's pod proxy.
package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Timeout limits the duration of a census. It leaves time for one node to time out, and for a halt to be confirmed.
const Timeout = 15 * time.Second

// ErrInsideOnly means that the chain does not use CometBFT, so its nodes cannot be queried through the pod proxy.
var ErrInsideOnly = errors.New("the nodes of this chain can be queried only inside the cluster")

var errNoPod = errors.New("no validator has a pod")

// Taker returns a census.Collector that reaches the chain nodes through the API server's pod proxy.
func Taker(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Collector, error) {
	if !adapters.UsesCometBFT(n.Spec.Chain.Adapter) {
		return nil, ErrInsideOnly
	}
	workloads, err := workload.NewAllowingUnreadable(s.Clients, n).List(ctx)
	if err != nil {
		return nil, err
	}
	var ready, others []int // ordinals in the order of querying: ready validators first, non-validator nodes last
	for ordinal, pod := range workloads.Pods() {
		if workload.IsReady(pod) && !roster.IsFollower(ordinal) {
			ready = append(ready, ordinal)
		} else {
			others = append(others, ordinal)
		}
	}
	if len(ready)+len(others) == 0 {
		if unknown := workloads.UnreadableNodes(); len(unknown) > 0 {
			return nil, workloads.ByOrdinal[unknown[0]].ClusterErr
		}
		return nil, errNoPod
	}
	slices.Sort(ready)
	slices.Sort(others)
	return board.NewProxiedCollector(s.Clients, n, slices.Concat(ready, others))
}

// Census takes a census from outside the cluster.
func Census(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Census, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	collector, err := Taker(ctx, s, n)
	if err != nil {
		return nil, err
	}
	observed, err := collector.TakeCensus(ctx, census.Options{})
	if err != nil {
		return nil, err
	}
	collector.CompareAppHashes(ctx, observed)
	collector.ReadZones(ctx, observed)
	collector.RefreshKeyMismatches(ctx, observed, observed.Ordinals())
	return observed, nil
}
