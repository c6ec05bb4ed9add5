package network

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

// This file reads a network that spans several Kubernetes clusters, its member clusters. Each has a copy (replica) of
// the ValidatorNetwork, and a read needs a majority of them.

// readMembers reads and merges the copies in the member clusters. local is the copy in this process's cluster, which
// has been read already. If a copy has a newer list of member clusters, the clusters of that list are read too.
func (s *Store) readMembers(ctx context.Context, local replica, members map[string]*kube.Clients) (*mergedNetwork, error) {
	s.clearCache()
	names := append(slices.Collect(maps.Keys(members)), s.cluster)
	var generation int64
	if local.network != nil {
		names, generation = local.network.Spec.Clusters.Names, local.network.Spec.Clusters.Generation
	}
	result, replicas := &mergedNetwork{localReplica: local}, map[string]replica{}
	for {
		names = slices.Compact(slices.Sorted(slices.Values(names)))
		if err := s.fetchReplicas(ctx, local, names, members, replicas); err != nil {
			return nil, err
		}
		result.clusterListSource = replicaWithNewestClusterList(local, replicas)
		if result.clusterListSource.listGeneration() <= generation {
			break
		}
		generation, names = result.clusterListSource.listGeneration(), result.clusterListSource.network.Spec.Clusters.Names
	}
	for _, name := range names {
		result.replicas = append(result.replicas, replicas[name])
	}
	if err := s.checkMajority(result.replicas); err != nil {
		return nil, err
	}
	found := slices.ContainsFunc(result.replicas, func(c replica) bool { return c.sections != nil })
	if !found && local.err == nil {
		return nil, fault.New(fault.Config, "read network %s: none of the member clusters %s has it", s.name, strings.Join(names, ", ")).
			WithAdvice("add this cluster to spec.clusters.names, or create the ValidatorNetwork in a member")
	}
	if !found {
		return nil, explainAPIError(local.err, "get", s.clients.Namespace, s.name)
	}
	if err := result.merge(s.schemaUpgrades); err != nil {
		return nil, err
	}
	s.cacheCopies(result)
	return result, nil
}

// fetchReplicas reads the network from those of the named clusters that are not in replicas yet, and adds their
// responses.
func (s *Store) fetchReplicas(ctx context.Context, local replica, names []string, members map[string]*kube.Clients, replicas map[string]replica) error {
	var pending []string
	stillNeeded := kube.Majority(len(names))
	for _, name := range names {
		switch _, alreadyRead := replicas[name]; {
		case alreadyRead:
		case name == s.cluster:
			replicas[name] = local
			if members[name] != nil && !s.localNameVerified.Load() { // read it once more, for checkLocalClusterName
				pending = append(pending, name)
			}
		case members[name] == nil:
			return fault.New(fault.Config, "read network %s: no credentials for member cluster %q", s.name, name).
				WithAdvice("add a context with that name to the member clusters' kubeconfig: %s", remedy.AddCluster(name))
		default:
			pending = append(pending, name)
			// This error stays unless the cluster responds in time.
			replicas[name] = replica{cluster: name, err: fault.New(fault.Transient, "no response within %s after the majority responded", kube.SlowClusterWait)}
		}
		if replicas[name].err == nil {
			stillNeeded--
		}
	}
	read := func(ctx context.Context, name string) replica { return s.readReplica(ctx, name, members[name]) }
	gracePeriod := graceAfterMajority(stillNeeded, func(r replica) bool { return r.err == nil && r.cluster != s.cluster })
	for _, r := range laggard.Gather(ctx, &s.slowClusters, s.clients.Timeout(), pending, read, gracePeriod) {
		if r.cluster != s.cluster {
			replicas[r.cluster] = requireSameChain(local, r)
		} else if err := s.checkLocalClusterName(ctx, local, r); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// requireSameChain returns remote, or a failed response if remote is an unrelated network that has the same name but
// another chain ID.
func requireSameChain(local, remote replica) replica {
	if local.network == nil || remote.network == nil || local.network.Spec.Chain.ChainID == remote.network.Spec.Chain.ChainID {
		return remote
	}
	return replica{cluster: remote.cluster, err: apierrors.NewBadRequest(fmt.Sprintf("it describes chain %s instead of %s",
		remote.network.Spec.Chain.ChainID, local.network.Spec.Chain.ChainID))}
}

// checkLocalClusterName verifies that the kubeconfig context with this cluster's name leads to this cluster. local was
// read with this process's client, and viaContext through that context. Their UIDs must match.
func (s *Store) checkLocalClusterName(ctx context.Context, local, viaContext replica) error {
	if viaContext.hasResponded() && local.uid() != viaContext.uid() {
		local = s.readReplica(ctx, s.cluster, s.clients) // the network might have been created or deleted between the two reads
	}
	switch {
	case !viaContext.hasResponded() || !local.hasResponded():
	case local.uid() != viaContext.uid():
		return fault.New(fault.Config, "read network %s: this cluster is configured as member %s, but the context %[2]s leads to another cluster",
			s.name, s.cluster).
			WithAdvice("correct the name in ConfigMap rollcall-cluster or ROLLCALL_CLUSTER, or the context: %s", remedy.AddCluster(s.cluster))
	default:
		s.localNameVerified.Store(local.network != nil)
	}
	return nil
}

// checkMajority returns an error unless a majority of distinct clusters has answered.
func (s *Store) checkMajority(replicas []replica) error {
	var errs []error
	code, withoutCopy, clusterByUID := fault.Transient, 0, map[types.UID]string{}
	for _, c := range replicas {
		switch {
		case !c.hasResponded():
			err := explainAPIError(c.err, "get", s.clients.Namespace, s.name)
			if !fault.HasCode(err, fault.Transient) {
				code = fault.CodeOf(err)
			}
			errs = append(errs, fmt.Errorf("cluster %s: %w", c.cluster, err))
		case c.network == nil:
			withoutCopy++
		case clusterByUID[c.uid()] != "":
			return fault.New(fault.Config, "read network %s: the members %s and %s are the same cluster", s.name, clusterByUID[c.uid()], c.cluster).
				WithAdvice("give each member the context of its own cluster: %s", remedy.AddClusterAt("NAME", "URL"))
		case c.uid() != "":
			clusterByUID[c.uid()] = c.cluster
		}
	}
	// Two names in the kubeconfig could lead to the same cluster, which must not count twice toward the majority. If
	// both names have a copy, the loop above detects that by the equal UIDs. Members without a copy have no UID to
	// compare, so they all count as one cluster.
	total, majority, uncounted := len(replicas), kube.Majority(len(replicas)), max(withoutCopy-1, 0)
	if len(errs) == 0 || total-len(errs)-uncounted >= majority {
		return nil
	}
	err := fault.New(code, "read network %s: %d of %d member clusters did not respond, %d are required",
		s.name, len(errs), total, min(total, majority+uncounted)).
		Wrap(errors.Join(errs...))
	if code == fault.Transient {
		return err.WithAdvice("%s when the clusters are reachable; their validators may still be signing", remedy.RunCommandAgain)
	}
	return err
}

// replicaWithNewestClusterList returns the replica, among newest and replicas, whose list of member clusters has the highest
// generation.
func replicaWithNewestClusterList(newest replica, replicas map[string]replica) replica {
	for _, name := range slices.Sorted(maps.Keys(replicas)) {
		if r := replicas[name]; r.listGeneration() > newest.listGeneration() {
			newest = r
		}
	}
	return newest
}

// listGeneration returns the version of the copy's list of member clusters, or -1 if it has no list.
func (r *replica) listGeneration() int64 {
	if r.network == nil || r.network.Spec.Clusters == nil {
		return -1
	}
	return r.network.Spec.Clusters.Generation
}

func (r *replica) uid() types.UID {
	if r.network == nil {
		return ""
	}
	return r.network.UID
}

// graceAfterMajority returns a function for laggard.Gather that starts the grace period for slower clusters once the
// required number of responses have succeeded.
func graceAfterMajority[T any](required int, succeeded func(T) bool) func([]T) <-chan time.Time {
	return func(responses []T) <-chan time.Time {
		successes := 0
		for _, response := range responses {
			if succeeded(response) {
				successes++
			}
		}
		if successes < required {
			return nil
		}
		return time.After(kube.SlowClusterWait)
	}
}
