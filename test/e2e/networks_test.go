//go:build e2e

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/gobuild"
	"github.com/rollcall-dev/rollcall/test/scenario"
)

// noNetwork is for a scenario that needs no network, or creates several.
var noNetwork = scenario.Network[struct{}]{New: func(*testing.T, string) struct{} { return struct{}{} }}

// theDemo is the network of make demo, without its watcher. Its first validator has this pod.
func theDemo(firstPod string) scenario.Network[*demo] {
	return scenario.Network[*demo]{
		New:   func(t *testing.T, dir string) *demo { return newDemo(t, dir, firstPod) },
		Start: func(t *testing.T, d *demo) { d.start(t) },
		Audit: func(t *testing.T, d *demo) func() { return d.beginScenario(t) },
		Close: func(t *testing.T, d *demo) { d.close(t) },
	}
}

// site is a network with the methods of some scenarios.
type site interface {
	auditRemainingBlocks(*testing.T)
	close(*testing.T)
}

// audited returns a network that is audited during every wait, and again after each scenario.
func audited[S site](create func(t *testing.T, dir string) S, start func(S, *testing.T)) scenario.Network[S] {
	network := scenario.Network[S]{
		New:   create,
		Audit: func(t *testing.T, s S) func() { return func() { s.auditRemainingBlocks(t) } },
		Close: func(t *testing.T, s S) { s.close(t) },
	}
	if start != nil {
		network.Start = func(t *testing.T, s S) { start(s, t) }
	}
	return network
}

// unstarted has only a name, because the scenario tests how the network is created.
func unstarted(o options) scenario.Network[*network] {
	return audited(func(t *testing.T, dir string) *network { return newNetwork(t, o, dir) }, nil)
}

// devnet is the output of "new devnet". It is healthy before and after each scenario.
func devnet(o options) scenario.Network[*network] {
	d := unstarted(o)
	d.Start = func(t *testing.T, n *network) { n.start(t) }
	d.Audit = func(t *testing.T, n *network) func() { return func() { n.awaitHealthy(t) } }
	return d
}

// publicChain is a devnet of other operators, which one node of "new node" has joined.
func publicChain(o liveOptions) scenario.Network[*live] {
	return audited(func(t *testing.T, dir string) *live { return newLive(t, o, dir) }, (*live).start)
}

// daemonNetwork is a devnet of a daemon that others wrote, before its adoption.
func daemonNetwork(r matrixRow) scenario.Network[*matrixSite] {
	return audited(func(t *testing.T, dir string) *matrixSite {
		release := buildRelease(t, r.daemon, r.daemon)
		s := newMatrixSite(t, r, release, dir)
		s.image, s.forked, s.fixed = release.image(t, "first"), release.image(t, "forked"), release.image(t, "fixed")
		s.signer = release.signer(t)
		return s
	}, (*matrixSite).start)
}

// emptyNamespace is for a scenario that deploys nodes from plain manifests.
func emptyNamespace(o options) scenario.Network[*adoptSite] {
	return audited(func(t *testing.T, dir string) *adoptSite { return &adoptSite{network: newNetwork(t, o, dir)} }, (*adoptSite).createNamespace)
}

// plain is a StatefulSet that knows nothing of Rollcall, and Rollcall's chart.
func plain(o options, p plainOptions) scenario.Network[*adoptSite] {
	network := emptyNamespace(o)
	network.Start = func(t *testing.T, s *adoptSite) {
		s.createNamespace(t)
		startPlain(t, s, p)
	}
	return network
}

// plainWithPowers has a validator for each voting power.
func plainWithPowers(name string, powers ...string) scenario.Network[*adoptSite] {
	return plain(options{name: name, validators: len(powers)}, plainOptions{Genesis: []string{"-powers", strings.Join(powers, ",")}})
}

// sentries is for a scenario that deploys testdata/sentries.yaml.
func sentries(name string) scenario.Network[*sentrySite] {
	return audited(func(t *testing.T, dir string) *sentrySite {
		site := &adoptSite{network: newNetwork(t, options{name: name}, dir)}
		return &sentrySite{adoptSite: site, command: "demo-chain", prefix: "cosmos", denom: "stake"}
	}, (*sentrySite).createNamespace)
}

// chart is for a scenario that deploys releases of a chart in testdata/charts.
func chart(name string) scenario.Network[*adoptSite] {
	return audited(func(t *testing.T, dir string) *adoptSite {
		site := &adoptSite{network: newNetwork(t, options{name: "adopt-" + name}, dir)}
		return site.withChart(t, name)
	}, (*adoptSite).createNamespace)
}

// scriptedChart is an adopted release of the chart "scripted".
func scriptedChart(o scriptedOptions) scenario.Network[*scriptedSite] {
	network := audited(func(t *testing.T, dir string) *scriptedSite {
		return &scriptedSite{adoptSite: &adoptSite{newNetwork(t, options{name: o.name}, dir), "testdata/charts/scripted"}, release: o}
	}, (*scriptedSite).install)
	network.Audit = func(t *testing.T, s *scriptedSite) func() { return s.auditHistory(t) }
	return network
}

// page is the network that the commands of a tutorial create.
func page(file, namespace string) scenario.Network[*tutorial] {
	return audited(func(t *testing.T, dir string) *tutorial { return newTutorial(t, file, namespace, dir) }, nil)
}

// gitOps is examples/gitops under a tool.
func gitOps(name string, tool gitOpsTool) scenario.Network[*gitOpsSite] {
	return audited(func(t *testing.T, dir string) *gitOpsSite { return newGitOpsSite(t, name, tool, dir) }, (*gitOpsSite).start)
}

// spreadChain has a validator in each of four clusters.
func spreadChain() scenario.Network[*clustersSite] {
	network := audited(newClustersSite, (*clustersSite).start)
	network.Audit = func(t *testing.T, s *clustersSite) func() { return s.auditGaps(t) }
	return network
}

var (
	signerBuild  = targetBuild(signerTarget)
	horcruxBuild = targetBuild(horcruxTarget)
	// rotationBuild is the demo chain with a Cosmos SDK that rotates consensus keys.
	rotationBuild = daemonBuild("demo-chain")
	fluxBuild     = scenario.Build{Name: "Flux", Run: func(ctx context.Context) error { return runScript(ctx, "test/flux/build.sh") }}
)

// debianPackages installs packages if a command is missing.
func debianPackages(command, packages string) scenario.Build {
	return scenario.Build{Name: packages, Run: func(ctx context.Context) error {
		return runScript(ctx, "command -v "+command+" || test/apt.sh install "+packages)
	}}
}

func targetBuild(target gobuild.Target) scenario.Build {
	return scenario.Build{Name: target.Name, Run: func(ctx context.Context) error {
		_, err := gobuild.Build(ctx, target)
		return err
	}}
}

func daemonBuild(name string) scenario.Build {
	return scenario.Build{Name: name, Run: func(ctx context.Context) error {
		daemon, err := daemons.Find(name)
		if err != nil {
			return err
		}
		if daemon.Cgo {
			if err := debianPackages("gcc", "gcc libc6-dev").Run(ctx); err != nil {
				return err
			}
		}
		_, err = daemon.Binary(ctx)
		return err
	}}
}

func daemonSignerBuild(name string) scenario.Build {
	return scenario.Build{Name: "the signer of " + name, Run: func(ctx context.Context) error {
		daemon, err := daemons.Find(name)
		if err != nil {
			return err
		}
		return targetBuild(daemonSignerTarget(daemon)).Run(ctx)
	}}
}
