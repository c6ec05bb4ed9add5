package cli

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
	"github.com/rollcall-dev/rollcall/internal/step"
)

// censusLimit bounds a census of the plugin. It allows for a node that times out, and for the
// confirmation of a halt.
const censusLimit = 15 * time.Second

// errInsideOnly is why the plugin takes no census of a chain that is not on CometBFT.
var errInsideOnly = errors.New("the nodes of this chain can be queried only inside the cluster")

// outsideTaker returns a census taker that goes through the API server's proxy to the pods.
func outsideTaker(ctx context.Context, d *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Taker, error) {
	if !adapters.OnCometBFT(n.Spec.Chain.Adapter) {
		return nil, errInsideOnly
	}
	units, err := workload.New(d.Clients, n).List(ctx)
	if err != nil {
		return nil, err
	}
	var ready, others []int // the adapter tries them in order
	for o, pod := range units.Pods() {
		if workload.Ready(pod) {
			ready = append(ready, o)
		} else {
			others = append(others, o)
		}
	}
	if len(ready)+len(others) == 0 {
		return nil, errors.New("no validator has a pod")
	}
	slices.Sort(ready)
	slices.Sort(others)
	return board.ThroughAPIServer(d.Clients, n, slices.Concat(ready, others))
}

// liveCensus takes a census from outside the cluster.
func liveCensus(ctx context.Context, d *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Census, error) {
	ctx, cancel := context.WithTimeout(ctx, censusLimit)
	defer cancel()
	t, err := outsideTaker(ctx, d, n)
	if err != nil {
		return nil, err
	}
	c, err := t.Take(ctx, census.Options{})
	if err != nil {
		return nil, err
	}
	return c, nil
}
