package cluster

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/packages"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/release"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// The version is stamped into the binary; without it, the API server calls
// itself v0.0.0-master and kubectl warns about version skew.
const (
	versionPkg = "k8s.io/component-base/version."
	// clientVersionPkg is what user agents are made of.
	clientVersionPkg = "k8s.io/client-go/pkg/version."
)

func kubeTarget(source string, r release.Release) gobuild.Target {
	major, minor, _ := strings.Cut(r.Line, ".")
	return gobuild.Target{
		Name: "kube-" + r.Line, Dir: filepath.Join(source, "cmd", "kube"), Package: ".",
		Variables: []string{
			versionPkg + "gitVersion=" + r.Version,
			versionPkg + "gitMajor=" + major,
			versionPkg + "gitMinor=" + minor,
			versionPkg + "gitTreeState=clean",
			clientVersionPkg + "gitVersion=" + r.Version,
		},
	}
}

// kube builds or installs a release, unless the cache has it, and returns the value of Spec.Kube.
func (c *Cluster) kube(ctx context.Context, source string, r release.Release) (string, error) {
	if !r.Prebuilt {
		path, _, err := c.builder().Build(ctx, kubeTarget(source, r))
		return path, err
	}
	specs := r.Packages()
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(specs, " "))))
	dir, _, err := c.builder().Once(ctx, "prebuilt-"+r.Line, digest, func(ctx context.Context, out string) error {
		c.opts.Log("installing from conda-forge: %s", strings.Join(specs, " "))
		return packages.Conda(ctx, out, specs)
	})
	if err != nil {
		return "", fmt.Errorf("install Kubernetes %s from conda-forge (KUBERNETES=source builds the newest release instead): %w", r.Line, err)
	}
	return dir, nil
}

// imageBinary is the only file of one of the cluster's own images.
type imageBinary struct {
	name, path string
	// tag changes whenever the binary does.
	tag string
}

// imageBinaries returns the binaries of the pods' sandbox and of CoreDNS. kube is the result
// of the method kube.
func (c *Cluster) imageBinaries(ctx context.Context, source string, r release.Release, kube string) ([]imageBinary, error) {
	// A name in the cache ends with the digest of all that went into it.
	digest := func(path string) string { return path[strings.LastIndexByte(path, '-')+1:] }
	var binaries []imageBinary
	targets := []gobuild.Target{{Name: "pause", Dir: filepath.Join(source, "cmd", "pause"), Package: "."}}
	if r.Prebuilt {
		binaries = append(binaries, imageBinary{"coredns", filepath.Join(kube, "bin", "coredns"), digest(kube)})
	} else {
		targets = append(targets, gobuild.Target{Name: "coredns", Dir: filepath.Join(source, "coredns"), Package: "."})
	}
	for _, t := range targets {
		path, _, err := c.builder().Build(ctx, t)
		if err != nil {
			return nil, err
		}
		binaries = append(binaries, imageBinary{t.Name, path, digest(path)})
	}
	return binaries, nil
}

// Build builds or installs the binaries of the cluster's release and mode.
func (c *Cluster) Build(ctx context.Context) error {
	source, err := c.source()
	if err != nil {
		return err
	}
	r, err := release.Find(c.opts.Kubernetes)
	if err != nil {
		return err
	}
	kube, err := c.kube(ctx, source, r)
	if err != nil {
		return err
	}
	c.opts.Log("Kubernetes %s is in %s", r.Version, kube)
	if c.opts.Mode == state.Full {
		_, err = c.imageBinaries(ctx, source, r, kube)
	}
	return err
}
