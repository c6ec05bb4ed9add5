package pdb

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Cluster is a member cluster that has PodDisruptionBudgets to guard.
type Cluster struct {
	Name string
	// Idle is true if no validator depends on the cluster. Its budgets are still closed and restored, but a failure to
	// read them does not keep other budgets closed.
	Idle bool
}

// in returns a copy of the guard that acts on one member cluster.
func (g Guard) in(cluster string) Guard {
	if cluster != "" {
		g.home, g.cluster, g.Clients, g.Log = g.Clients.Cluster, cluster, g.Clients.In(cluster), g.Log.With("cluster", cluster)
	}
	return g
}

// visitor reads or writes a budget in the cluster of a guard.
type visitor func(g Guard, name string) (*budget, error)

// visit calls do for each budget of each cluster, and returns the results. Clusters are visited concurrently, so an
// unresponsive cluster does not delay the others.
func (g Guard) visit(do visitor) (all []*budget, errs []error) {
	if len(g.Clusters) == 0 {
		return g.visitHere(do)
	}
	found, failed := make([][]*budget, len(g.Clusters)), make([][]error, len(g.Clusters))
	var visits sync.WaitGroup
	for i, c := range g.Clusters {
		visits.Go(func() { found[i], failed[i] = g.in(c.Name).visitHere(do) })
	}
	visits.Wait()
	for i, c := range g.Clusters {
		for _, err := range failed[i] {
			if !c.Idle && (len(found[i]) == 0 || !errors.Is(err, errMissing)) { // it may be another cluster's budget
				errs = append(errs, fmt.Errorf("cluster %s: %w", c.Name, err))
			}
		}
	}
	all = slices.Concat(found...)
	for _, name := range g.Budgets {
		if len(errs) == 0 && !slices.ContainsFunc(all, func(b *budget) bool { return b.Name == name }) {
			errs = append(errs, g.explain(apierrors.NewNotFound(policyv1.Resource("poddisruptionbudgets"), name), "get", name))
		}
	}
	return all, errs
}

func (g Guard) visitHere(do visitor) (all []*budget, errs []error) {
	for _, name := range g.Budgets {
		if b, err := do(g, name); err != nil {
			errs = append(errs, err)
		} else {
			all = append(all, b)
		}
	}
	return all, errs
}
