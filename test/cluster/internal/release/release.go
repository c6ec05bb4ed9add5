// Package release lists the releases of Kubernetes that a cluster can run. The newest is built
// from the module in cmd/kube, and the others are installed from conda-forge.
package release

import (
	"errors"
	"fmt"
	"strings"
)

// Release is a release of Kubernetes.
type Release struct {
	// Line is the release without its patch: "1.37".
	Line string
	// Version is that of the packages, or the one that cmd/kube/go.mod requires.
	Version string
	// Prebuilt is set for a release that is installed from conda-forge.
	Prebuilt bool
	// NoNFTables: kube-proxy's mode nftables isn't ready for use.
	NoNFTables bool
	// NoCgroupV1Switch: kubelet has no setting that lets it work with control
	// groups v1; it always does.
	NoCgroupV1Switch bool
}

// releases are those that a cluster can run, newest first.
var releases = []Release{
	{Line: "1.37", Version: "v1.37.4"},
	{Line: "1.34", Version: "v1.34.3", Prebuilt: true},
	{Line: "1.33", Version: "v1.33.4", Prebuilt: true},
	{Line: "1.32", Version: "v1.32.3", Prebuilt: true},
	{Line: "1.31", Version: "v1.31.4", Prebuilt: true},
	{Line: "1.30", Version: "v1.30.3", Prebuilt: true, NoNFTables: true, NoCgroupV1Switch: true},
}

// Packages are the pinned conda-forge packages of a prebuilt release. They include etcd and
// CoreDNS, so that nothing that depends on Kubernetes' modules has to be compiled.
func (r Release) Packages() []string {
	version := strings.TrimPrefix(r.Version, "v")
	return []string{
		"kubernetes-server==" + version, "kubernetes-node==" + version, "kubernetes-client==" + version,
		"etcd==3.4.16", "coredns==1.8.4",
	}
}

// ErrUnknown is returned for a release that no cluster can run.
var ErrUnknown = errors.New("unknown release of Kubernetes")

// Find returns a release by its line or its whole version, with or without a "v". The name
// "source" or no name selects the release that is built from source, and "prebuilt" selects the
// newest prebuilt release.
func Find(asked string) (Release, error) {
	want := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(asked)), "v")
	if want == "" {
		want = "source"
	}
	for _, r := range releases {
		if want == r.Line || "v"+want == r.Version || want == r.origin() {
			return r, nil
		}
	}
	return Release{}, fmt.Errorf("%w: %q: use %s", ErrUnknown, asked, Choices())
}

func (r Release) origin() string {
	if r.Prebuilt {
		return "prebuilt"
	}
	return "source"
}

// Choices lists the names that Find accepts, for help texts and errors.
func Choices() string {
	var lines []string
	for _, r := range releases {
		lines = append(lines, r.Line)
	}
	return strings.Join(lines, ", ") + ", source or prebuilt"
}
