// Package scenario selects and runs the rows of a table of cluster scenarios. A scenario is the
// subtest CLUSTER/NAME. The table itself is in test/e2e.
package scenario

import (
	"context"
	"strings"
	"testing"
)

// Level specifies when a scenario runs.
type Level string

const (
	// Landing scenarios run for every commit.
	Landing Level = "landing"
	// Gate scenarios run before a release.
	Gate Level = "gate"
	// Extended scenarios are the remaining checks.
	Extended Level = "extended"
	// Search scenarios draw a new sample for each run.
	Search Level = "search"
	// Bench scenarios measure.
	Bench Level = "bench"
)

// Cluster is a topology of Kubernetes clusters. It starts once, for all its selected scenarios.
type Cluster struct {
	Name string
	// Start returns the function that removes the cluster and checks the host. If Start fails, it must
	// clean up by itself. It is nil for scenarios that need no cluster.
	Start func(*testing.T) (stop func(*testing.T))
	// Serial is set if the networks of this cluster cannot run side by side.
	Serial bool
}

// Build is a slow compilation. It runs before the cluster starts, because it would starve a chain.
type Build struct {
	Name string
	Run  func(context.Context) error
}

// Network builds the state S that scenarios work on. Only New is required. Each function gets the test
// of one scenario, so a network of several scenarios must not depend on that test's context or cleanups.
type Network[S any] struct {
	// New creates nothing that Close must remove. The directory outlives the network.
	New   func(t *testing.T, dir string) S
	Start func(*testing.T, S)
	// Audit runs before each scenario, and returns the check that follows the scenario.
	Audit func(*testing.T, S) (check func())
	// Close runs after the cleanups of the network's last scenario, and also after a failed Start.
	Close func(*testing.T, S)
}

// Scenario is a row of the table.
type Scenario[S any] struct {
	row
	run func(*testing.T, S)
}

// row is the part of a scenario that does not depend on its network's type.
type row struct {
	name   string
	level  Level
	labels []string
	builds []Build
	final  bool
}

// New returns a scenario. Spaces separate its labels.
func New[S any](name string, level Level, labels string, run func(*testing.T, S)) Scenario[S] {
	return Scenario[S]{row{name: name, level: level, labels: strings.Fields(labels)}, run}
}

// Final marks a scenario that leaves its network unusable. No audit follows it, and the next scenario
// gets a new network.
func (s Scenario[S]) Final() Scenario[S] {
	s.final = true
	return s
}

// Needs declares builds. The scenario fails if one of them does.
func (s Scenario[S]) Needs(builds ...Build) Scenario[S] {
	s.builds = builds
	return s
}

// Group is a list of scenarios that share a network, in their order. Each of them must also pass alone.
type Group struct {
	cluster *Cluster
	alone   bool
	rows    []row
	// play runs the selected scenarios as subtests.
	play func(t *testing.T, selected map[string]bool, failedBuilds map[string]error)
}

// Alone marks a group beside which no other network may run.
func (g Group) Alone() Group {
	g.alone = true
	return g
}

// On returns a group.
func On[S any](cluster *Cluster, network Network[S], scenarios ...Scenario[S]) Group {
	g := Group{cluster: cluster, alone: cluster.Serial}
	for _, s := range scenarios {
		g.rows = append(g.rows, s.row)
	}
	g.play = func(t *testing.T, selected map[string]bool, failedBuilds map[string]error) {
		t.Helper()
		var chosen []Scenario[S]
		for _, s := range scenarios {
			if selected[s.name] {
				chosen = append(chosen, s)
			}
		}
		play(t, network, chosen, failedBuilds)
	}
	return g
}
