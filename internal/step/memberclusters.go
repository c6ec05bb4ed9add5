package step

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// A network can span several Kubernetes clusters, its member clusters. This file connects the kubectl plugin, which
// starts with a single kubeconfig context, to all of them.

// MemberClusterResolver returns the clients of a network's member clusters, and the name of the session's own cluster
// if it is known. If it returns no clients, the session uses only its own cluster.
type Reach func(context.Context, *v1alpha1.ValidatorNetwork) (localCluster string, members map[string]*kube.Clients)

// ConnectMemberClusters connects a session of the kubectl plugin to the member clusters of a network, and reports whether it has added
// clusters. A session in a pod is connected to them from the start.
func (s *Session) Join(ctx context.Context, n *v1alpha1.ValidatorNetwork) bool {
	if s.Reach == nil || s.joined != nil || n.Spec.Clusters == nil {
		return false
	}
	s.join(s.Reach(ctx, n))
	return s.joined != nil
}

func (s *Session) join(localCluster string, members map[string]*kube.Clients) {
	if members == nil {
		return
	}
	s.joined, s.Common.Cluster, s.Clients.Cluster = members, localCluster, localCluster
	s.Clients.Members = func() (map[string]*kube.Clients, error) { return members, nil }
	if s.Store != nil {
		s.Store.Across(localCluster, s.Clients.Members, s.Log)
	}
}

// ReadAcrossClusters reads the local copy of the network, connects to the member clusters that it lists, and reads the network
// from their majority. If that fails, it returns the local copy together with the error.
func (s *Session) Discover(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	local, err := s.Store.Get(ctx)
	if err != nil || !s.Join(ctx, local) {
		return local, err
	}
	merged, err := s.Store.Get(ctx)
	if err != nil {
		return local, err
	}
	return merged, nil
}
