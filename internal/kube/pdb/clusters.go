package pdb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
)

// Cluster is one of the Kubernetes clusters in which Guard closes PodDisruptionBudgets (to block evictions) and opens
// them again.
type Cluster struct {
	Name string
	// HasNoValidators is true if no validator depends on the cluster. Its budgets are still closed and opened, but a
	// failure to read them does not keep the budgets of other clusters closed.
	HasNoValidators bool
}

// forCluster returns a copy of the guard that acts on the named cluster.
func (g Guard) forCluster(cluster string) Guard {
	if cluster != "" {
		g.homeCluster, g.cluster, g.Clients, g.Log = g.Clients.Cluster, cluster, g.Clients.ForCluster(cluster), g.Log.With("cluster", cluster)
	}
	return g
}

// forBudget returns a copy of the guard that acts on a budget which visitAllClusters has returned.
func (g Guard) forBudget(b *budgetState) Guard {
	g.coverage = b.coverage
	return g.forCluster(b.original.Cluster)
}

// visitor reads or writes the named budget, in the cluster on which g acts.
type visitor func(g Guard, name string) (*budgetState, error)

// visitAllClusters calls visitBudget for each guarded budget of each cluster, and returns the results. Clusters are
// visited concurrently, so an unresponsive cluster does not delay the others. With maintain, it first updates Rollcall's
// own budgets.
func (g Guard) visitAllClusters(ctx context.Context, maintain bool, visitBudget visitor) (all []*budgetState, errs []error) {
	if len(g.Clusters) == 0 {
		return g.visitOneCluster(ctx, maintain, visitBudget)
	}
	found, failed := make([][]*budgetState, len(g.Clusters)), make([][]error, len(g.Clusters))
	concurrent.Each(g.Clusters, len(g.Clusters), func(i int, c Cluster) {
		found[i], failed[i] = g.forCluster(c.Name).visitOneCluster(ctx, maintain, visitBudget)
	})
	for i, c := range g.Clusters {
		for _, err := range failed[i] {
			if !c.HasNoValidators {
				errs = append(errs, fmt.Errorf("cluster %s: %w", c.Name, err))
			}
		}
	}
	return slices.Concat(found...), errs
}

// visitOneCluster is visitAllClusters for the cluster on which g acts.
func (g Guard) visitOneCluster(ctx context.Context, maintain bool, visitBudget visitor) (all []*budgetState, errs []error) {
	coverage, err := ReadCoverage(ctx, g.Clients, g.Network)
	if err != nil {
		return nil, []error{err}
	}
	g.coverage = coverage
	note := func(err error) {
		if err != nil && !errors.Is(err, errMissing) {
			errs = append(errs, err)
		}
	}
	if maintain {
		note(coverage.Ensure(ctx, g.HasAllPods))
	}
	for _, name := range coverage.abandoned {
		_, err := g.write(ctx, name, nil, func(*budgetState) *closedRecord { return nil })
		note(err)
	}
	for _, name := range coverage.Guarded {
		b, err := visitBudget(g, name)
		if err == nil {
			all = append(all, b)
		}
		note(err)
	}
	return all, errs
}
