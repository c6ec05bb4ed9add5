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

// This file reads a network from a majority of its member clusters.

// readMembers completes a read that began with this process's own copy.
func (s *Store) readMembers(ctx context.Context, own replica, members map[string]*kube.Clients) (*record, error) {
	s.forget()
	names := append(slices.Collect(maps.Keys(members)), s.cluster)
	var generation int64
	if own.network != nil {
		names, generation = own.network.Spec.Clusters.Names, own.network.Spec.Clusters.Generation
	}
	r, replicas := &record{own: own}, map[string]replica{}
	for {
		names = slices.Compact(slices.Sorted(slices.Values(names)))
		if err := s.ask(ctx, own, names, members, replicas); err != nil {
			return nil, err
		}
		r.listSource = newestList(own, replicas)
		if r.listSource.listGeneration() <= generation {
			break
		}
		generation, names = r.listSource.listGeneration(), r.listSource.network.Spec.Clusters.Names
	}
	for _, name := range names {
		r.replicas = append(r.replicas, replicas[name])
	}
	if err := s.checkMajority(r.replicas); err != nil {
		return nil, err
	}
	found := slices.ContainsFunc(r.replicas, func(c replica) bool { return c.sections != nil })
	if !found && own.err == nil {
		return nil, fault.New(fault.Config, "read network %s: none of the member clusters %s has it", s.name, strings.Join(names, ", ")).
			Hint("add this cluster to spec.clusters.names, or create the ValidatorNetwork in a member")
	}
	if !found {
		return nil, explain(own.err, "get", s.clients.Namespace, s.name)
	}
	if err := r.merge(s.upgrades); err != nil {
		return nil, err
	}
	s.remember(r)
	return r, nil
}

// ask reads the network from those of the named clusters that are not in replicas yet, and adds their
// responses.
func (s *Store) ask(ctx context.Context, own replica, names []string, members map[string]*kube.Clients, replicas map[string]replica) error {
	var pending []string
	need := kube.Majority(len(names))
	for _, name := range names {
		switch _, asked := replicas[name]; {
		case asked:
		case name == s.cluster:
			replicas[name] = own
			if members[name] != nil && !s.named.Load() {
				pending = append(pending, name)
			}
		case members[name] == nil:
			return fault.New(fault.Config, "read network %s: no credentials for member cluster %q", s.name, name).
				Hint("add a context with that name to the member clusters' kubeconfig: %s", remedy.AddCluster(name))
		default:
			pending = append(pending, name)
			replicas[name] = replica{cluster: name, err: fault.New(fault.Transient, "no response within %s after the majority responded", kube.Straggle)}
		}
		if replicas[name].err == nil {
			need--
		}
	}
	read := func(ctx context.Context, name string) replica { return s.replica(ctx, name, members[name]) }
	enough := afterMajority(need, func(r replica) bool { return r.err == nil && r.cluster != s.cluster })
	for _, r := range laggard.Gather(ctx, &s.laggards, s.clients.Timeout(), pending, read, enough) {
		if r.cluster != s.cluster {
			replicas[r.cluster] = sameChain(own, r)
		} else if err := s.checkOwnName(ctx, own, r); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// sameChain returns r, or a failed response if r is an unrelated network with the same name.
func sameChain(own, r replica) replica {
	if own.network == nil || r.network == nil || own.network.Spec.Chain.ChainID == r.network.Spec.Chain.ChainID {
		return r
	}
	return replica{cluster: r.cluster, err: apierrors.NewBadRequest(fmt.Sprintf("it describes chain %s instead of %s", r.network.Spec.Chain.ChainID, own.network.Spec.Chain.ChainID))}
}

// checkOwnName verifies that the kubeconfig context with this cluster's name leads to this cluster. own was
// read with this process's client, and named through that context. Their UIDs must match.
func (s *Store) checkOwnName(ctx context.Context, own, named replica) error {
	if named.answered() && own.uid() != named.uid() {
		own = s.replica(ctx, s.cluster, s.clients) // it may have been created or deleted between the reads
	}
	switch {
	case !named.answered() || !own.answered():
	case own.uid() != named.uid():
		return fault.New(fault.Config, "read network %s: this cluster is configured as member %s, but the context %[2]s leads to another cluster", s.name, s.cluster).
			Hint("correct the name in ConfigMap rollcall-cluster or ROLLCALL_CLUSTER, or the context: %s", remedy.AddCluster(s.cluster))
	default:
		s.named.Store(own.network != nil)
	}
	return nil
}

// checkMajority returns an error unless a majority of distinct clusters has answered.
func (s *Store) checkMajority(replicas []replica) error {
	var errs []error
	code, empty, seen := fault.Transient, 0, map[types.UID]string{}
	for _, c := range replicas {
		switch {
		case !c.answered():
			err := explain(c.err, "get", s.clients.Namespace, s.name)
			if !fault.Is(err, fault.Transient) {
				code = fault.CodeOf(err)
			}
			errs = append(errs, fmt.Errorf("cluster %s: %w", c.cluster, err))
		case c.network == nil:
			empty++
		case seen[c.uid()] != "":
			return fault.New(fault.Config, "read network %s: the members %s and %s are the same cluster", s.name, seen[c.uid()], c.cluster).
				Hint("give each member the context of its own cluster: %s", remedy.AddClusterAt("NAME", "URL"))
		case c.uid() != "":
			seen[c.uid()] = c.cluster
		}
	}
	// Without an object UID, two members cannot be shown to be distinct clusters, so all without a copy count
	// as one.
	all, need, uncounted := len(replicas), kube.Majority(len(replicas)), max(empty-1, 0)
	if len(errs) == 0 || all-len(errs)-uncounted >= need {
		return nil
	}
	err := fault.New(code, "read network %s: %d of %d member clusters did not respond, %d are required", s.name, len(errs), all, min(all, need+uncounted)).Wrap(errors.Join(errs...))
	if code == fault.Transient {
		return err.Hint("%s when the clusters are reachable; their validators may still be signing", remedy.CommandAgain)
	}
	return err
}

// newestList returns a copy with the newest member list.
func newestList(newest replica, replicas map[string]replica) replica {
	for _, name := range slices.Sorted(maps.Keys(replicas)) {
		if r := replicas[name]; r.listGeneration() > newest.listGeneration() {
			newest = r
		}
	}
	return newest
}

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

// afterMajority returns a function for laggard.Gather that starts the grace period for slower clusters once
// need responses have succeeded.
func afterMajority[T any](need int, succeeded func(T) bool) func([]T) <-chan time.Time {
	return func(ts []T) <-chan time.Time {
		n := 0
		for _, t := range ts {
			if succeeded(t) {
				n++
			}
		}
		if n < need {
			return nil
		}
		return time.After(kube.Straggle)
	}
}
