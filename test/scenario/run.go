package scenario

import (
	"fmt"
	"slices"
	"sync"
	"testing"
)

// hostCheck is the subtest that removes a cluster, and checks that nothing is left on the host.
const hostCheck = "leaves-nothing"

// Run runs the selected scenarios, one cluster after another in the order of the table.
func Run(t *testing.T, table []Group, s Selection) {
	t.Helper()
	if err := validate(table); err != nil {
		t.Fatal(err)
	}
	selected, err := s.choose(t.Name(), table)
	if err != nil {
		t.Fatal(err)
	}

	var clusters []*Cluster
	groups := map[*Cluster][]Group{}
	for _, g := range table {
		if !slices.ContainsFunc(g.rows, func(r row) bool { return selected[r.name] }) {
			continue
		}
		if groups[g.cluster] == nil {
			clusters = append(clusters, g.cluster)
		}
		groups[g.cluster] = append(groups[g.cluster], g)
	}
	for _, c := range clusters {
		t.Run(c.Name, func(t *testing.T) { runCluster(t, c, groups[c], selected, s.Networks) })
	}
}

func validate(table []Group) error {
	seen := map[string]bool{hostCheck: true}
	for _, g := range table {
		for _, r := range g.rows {
			if seen[r.name] {
				return fmt.Errorf("two scenarios have the name %s", r.name)
			}
			if len(r.labels) == 0 {
				return fmt.Errorf("scenario %s has no label", r.name)
			}
			seen[r.name] = true
		}
	}
	return nil
}

func runCluster(t *testing.T, c *Cluster, groups []Group, selected map[string]bool, networks int) {
	t.Helper()
	failedBuilds := build(t, groups, selected)
	if c.Start != nil {
		defer stopCluster(t, c.Start(t))
	}

	// The groups do not use t.Parallel, so that the duration of a scenario includes no wait for its turn.
	var running sync.WaitGroup
	slots := make(chan struct{}, max(networks, 1))
	for _, g := range groups {
		if g.alone {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			g.play(t, selected, failedBuilds)
		})
	}
	running.Wait()

	for _, g := range groups {
		if g.alone {
			g.play(t, selected, failedBuilds)
		}
	}
}

// stopCluster also stops the cluster if the flag -run excludes the subtest.
func stopCluster(t *testing.T, stop func(*testing.T)) {
	t.Helper()
	stopped := false
	t.Run(hostCheck, func(t *testing.T) {
		stopped = true
		stop(t)
	})
	if !stopped {
		stop(t)
	}
}

// build runs each build of the selected scenarios once, and returns the results by name.
func build(t *testing.T, groups []Group, selected map[string]bool) map[string]error {
	t.Helper()
	results := map[string]error{}
	for _, g := range groups {
		for _, r := range g.rows {
			for _, b := range r.builds {
				if _, done := results[b.Name]; selected[r.name] && !done {
					t.Logf("building %s", b.Name)
					results[b.Name] = b.Run(t.Context())
				}
			}
		}
	}
	return results
}

// play is the scenario loop. The scenario after a failure gets a new network.
func play[S any](t *testing.T, network Network[S], scenarios []Scenario[S], failedBuilds map[string]error) {
	t.Helper()
	var state S
	exists := false
	dirs := t
	for i, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Cleanup(func() {
				reusable := !t.Failed() && !s.final && i < len(scenarios)-1
				if !exists || reusable {
					return
				}
				exists = false
				if network.Close != nil {
					network.Close(t, state)
				}
			})
			for _, b := range s.builds {
				if err := failedBuilds[b.Name]; err != nil {
					t.Fatalf("build %s: %v", b.Name, err)
				}
			}

			if !exists {
				state = network.New(t, dirs.TempDir())
				exists = true
				if network.Start != nil {
					network.Start(t, state)
				}
			}
			check := func() {}
			if network.Audit != nil {
				check = network.Audit(t, state)
			}
			s.run(t, state)
			if !s.final {
				check()
			}
		})
	}
}
