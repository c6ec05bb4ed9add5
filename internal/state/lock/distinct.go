package lock

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// identify decodes the lock object that a member cluster returned. It fails if another member returned the
// same object, so that one cluster never counts twice toward a majority.
func (m *member) identify(u *unstructured.Unstructured) (*v1alpha1.DeploymentLock, error) {
	l := m.lock
	if u.GetUID() == "" || !slices.Contains(l.names, m.name) { // a leaving member may have been renamed
		return decode(u)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if other := l.owners[u.GetUID()]; other != "" && other != m.name {
		l.duplicate = fault.New(fault.Config, "the members %s and %s are the same cluster", min(other, m.name), max(other, m.name)).
			Hint("give each member the context of its own cluster: %s", remedy.AddClusterAt("NAME", "URL"))
		return nil, l.duplicate
	}
	l.owners[u.GetUID()] = m.name
	return decode(u)
}

// distinct returns an error if identify has found two members that are the same cluster.
func (l *Lock) distinct() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.duplicate
}
