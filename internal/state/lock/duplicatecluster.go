package lock

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// A lock that spans several Kubernetes clusters needs a majority of them. This file detects a kubeconfig in which two
// cluster names lead to the same cluster, which would otherwise be counted twice.

// decodeUnique decodes the lock object that one cluster returned. It fails if another cluster has returned an object
// with the same UID.
func (m *memberCluster) decodeUnique(object *unstructured.Unstructured) (*v1alpha1.DeploymentLock, error) {
	l := m.lock
	// Skip the check for a name that was removed from the list of the lock's clusters. The cluster might only have been
	// renamed, and then its old and its new name rightly lead to the same object.
	if object.GetUID() == "" || !slices.Contains(l.memberNames, m.name) {
		return decode(object)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if other := l.clusterByObjectUID[object.GetUID()]; other != "" && other != m.name {
		l.duplicateClusterErr = fault.New(fault.Config, "the members %s and %s are the same cluster", min(other, m.name), max(other, m.name)).
			WithAdvice("give each member the context of its own cluster: %s", remedy.AddClusterAt("NAME", "URL"))
		return nil, l.duplicateClusterErr
	}
	l.clusterByObjectUID[object.GetUID()] = m.name
	return decode(object)
}

// checkDistinctClusters returns an error if decodeUnique has found two names for the same cluster.
func (l *Lock) checkDistinctClusters() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.duplicateClusterErr
}
