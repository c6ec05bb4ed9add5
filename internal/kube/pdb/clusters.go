package pdb

import (
	"errors"
	"fmt"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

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

// visitor reads or writes the named budget, in the cluster on which g acts.
type visitor func(g Guard, name string) (*budgetState, error)

// visitAllClusters calls visitBudget for each budget of each cluster, and returns the results. Clusters are visited
// concurrently, so an unresponsive cluster does not delay the others.
func (g Guard) visitAllClusters(visitBudget visitor) (all []*budgetState, errs []error) {
	if len(g.Clusters) == 0 {
		return g.visitOneCluster(visitBudget)
	}
	found, failed := make([][]*budgetState, len(g.Clusters)), make([][]error, len(g.Clusters))
	concurrent.Each(g.Clusters, len(g.Clusters), func(i int, c Cluster) {
		found[i], failed[i] = g.forCluster(c.Name).visitOneCluster(visitBudget)
	})
	for i, c := range g.Clusters {
		for _, err := range failed[i] {
			// Two kinds of errors are ignored:
			//   - any error in a cluster without validators
			//   - a missing budget, if another of the budgets was found in the same cluster
			if !c.HasNoValidators && (len(found[i]) == 0 || !errors.Is(err, errMissing)) {
				errs = append(errs, fmt.Errorf("cluster %s: %w", c.Name, err))
			}
		}
	}
	all = slices.Concat(found...)
	// Each budget must exist in at least one cluster.
	for _, name := range g.Budgets {
		if len(errs) == 0 && !slices.ContainsFunc(all, func(b *budgetState) bool { return b.Name == name }) {
			errs = append(errs, g.wrapAPIError(apierrors.NewNotFound(policyv1.Resource("poddisruptionbudgets"), name), "get", name))
		}
	}
	return all, errs
}

// visitOneCluster calls visitBudget for each budget in the cluster on which g acts.
func (g Guard) visitOneCluster(visitBudget visitor) (all []*budgetState, errs []error) {
	for _, name := range g.Budgets {
		if b, err := visitBudget(g, name); err != nil {
			errs = append(errs, err)
		} else {
			all = append(all, b)
		}
	}
	return all, errs
}
