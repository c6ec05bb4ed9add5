//go:build integration

package pdb_test

import (
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
)

// members are clusters that each have a budget named validator. They are namespaces of one API server.
type members map[string]*fleet

func newMembers(t *testing.T) members {
	t.Helper()
	m := members{}
	for _, name := range []string{"a", "b", "c"} {
		m[name] = &fleet{site: newSite(t)}
		require.NoError(t, m[name].apply(t, "validator", "maxUnavailable: 1"))
	}
	return m
}

// process returns the guard of a process in the cluster own, which calls patched after each of its writes.
func (m members) process(t *testing.T, own, lost string, patched func()) pdb.Guard {
	t.Helper()
	g, clients := pdb.Guard{Network: onePod(), Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return time.Unix(1, 0) }}, map[string]*kube.Clients{}
	for _, name := range slices.Sorted(maps.Keys(m)) {
		g.Clusters = append(g.Clusters, pdb.Cluster{Name: name})
		clients[name] = m[name].Clients(t, "guard", func(c *rest.Config) {
			c.Wrap(func(next http.RoundTripper) http.RoundTripper {
				return roundTrip(func(r *http.Request) (*http.Response, error) {
					if name == lost {
						return nil, errors.New("injected: no route to host")
					}
					if r.Method == http.MethodPatch {
						defer patched()
					}
					r = r.Clone(r.Context())
					r.URL.Path = strings.Replace(r.URL.Path, m[own].NS, m[name].NS, 1)
					return next.RoundTrip(r)
				})
			})
		})
	}
	g.Clients = clients[own]
	g.Clients.Cluster, g.Clients.MemberClusters = own, func() (map[string]*kube.Clients, error) { return clients, nil }
	return g
}

func (m members) open(t *testing.T) (clusters []string) {
	t.Helper()
	for name, f := range m {
		if len(f.open(t)) > 0 {
			clusters = append(clusters, name)
		}
	}
	return clusters
}

func TestWatchersInTwoClustersNeverOpenTooMany(t *testing.T) {
	t.Parallel()
	m := newMembers(t)
	for at, reached := 1, true; reached; at++ { // the write of the first process after which the second one runs
		_, err := m.process(t, "c", "", func() {}).Close(t.Context(), "a run is in progress")
		require.NoError(t, err)
		require.Empty(t, m.open(t))
		check := func() { require.LessOrEqual(t, len(m.open(t)), 1, "interrupted after write %d", at) }
		second, writes := m.process(t, "b", "", check), 0
		slices.Reverse(second.Clusters) // it chooses another budget
		reconcile(t, m.process(t, "a", "", func() {
			check()
			writes++
			if writes == at {
				reconcile(t, second, tolerating(1))
			}
		}), tolerating(1))
		reached = writes >= at
		reconcile(t, second, tolerating(1))
		require.Len(t, m.open(t), 1)
	}
}

func TestTheBudgetOfALostClusterCountsAsOpenUntilItsValidatorsAreReplaced(t *testing.T) {
	t.Parallel()
	m := newMembers(t)
	g := m.process(t, "b", "a", func() {})
	_, err := g.Open(t.Context(), tolerating(1))
	require.ErrorContains(t, err, "cluster a: ")
	require.Equal(t, []string{"a"}, m.open(t))

	g.Clusters[0].HasNoValidators = true
	reconcile(t, g, tolerating(1))
	require.ElementsMatch(t, []string{"a", "b"}, m.open(t))
}
