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
type MemberClusterResolver func(context.Context, *v1alpha1.ValidatorNetwork) (localCluster string, members map[string]*kube.Clients)

// ConnectMemberClusters connects a session of the kubectl plugin to the member clusters of a network, and reports whether it has added
// clusters. A session in a pod is connected to them from the start.
func (s *Session) ConnectMemberClusters(ctx context.Context, n *v1alpha1.ValidatorNetwork) bool {
	if s.ResolveMemberClusters == nil || s.memberClients != nil || n.Spec.Clusters == nil {
		return false
	}
	s.useMemberClusters(s.ResolveMemberClusters(ctx, n))
	return s.memberClients != nil
}

func (s *Session) useMemberClusters(localCluster string, members map[string]*kube.Clients) {
	if members == nil {
		return
	}
	s.memberClients, s.Common.Cluster, s.Clients.Cluster = members, localCluster, localCluster
	s.Clients.MemberClusters = func() (map[string]*kube.Clients, error) { return members, nil }
	if s.Store != nil {
		s.Store.EnableReplication(localCluster, s.Clients.MemberClusters, s.Log)
	}
}

// ReadAcrossClusters reads the local copy of the network, connects to the member clusters that it lists, and reads the
// network again from a majority of those clusters. If that fails, it returns the local copy together with the error.
func (s *Session) ReadAcrossClusters(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	local, err := s.Store.Get(ctx)
	if err != nil || !s.ConnectMemberClusters(ctx, local) {
		return local, err
	}
	merged, err := s.Store.Get(ctx)
	if err != nil {
		return local, err
	}
	return merged, nil
}
