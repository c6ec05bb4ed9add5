// Package demo holds the script behind `make demo`, and the test of what its first run costs.
package demo

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/bench"
)

// mostPackages may be compiled for a first `make demo`, whose time goes with their number. Without a
// prebuilt Kubernetes, the client libraries count twice, because cmd/kube is a release behind Rollcall.
const mostPackages = 4900

// goPackage is what `go list` tells of one.
type goPackage struct {
	ImportPath string
	Imports    []string
	Module     struct{ Path, Version string }
}

// The Go tool compiles a package again when its module's version differs, or anything below it.
func TestTheFirstRunCompilesLittleTwice(t *testing.T) {
	t.Parallel()
	argo := filepath.Join(t.TempDir(), "argo")
	goTool(t, "../argo", "run", "./cmd/argo-testbed", "--argo=lean", "source", argo)
	compiled := map[string]bool{}
	versions := map[string]string{}
	for _, part := range []struct {
		name, folder string
		programs     []string
		ownVersions  []string // modules that may differ
		ownRelease   bool     // it has the k8s.io modules of its own release of Kubernetes
	}{
		{name: "the cluster's tool", folder: "../cluster", programs: []string{"./cmd/cluster", "./cmd/pause"}},
		{name: "Argo's tool", folder: "../argo", programs: []string{"./cmd/argo-testbed"}},
		{name: "Kubernetes", folder: "../cluster/cmd/kube", ownRelease: true},
		{name: "CoreDNS", folder: "../cluster/coredns"},
		{name: "Argo Workflows", folder: argo, programs: []string{"-modfile=lean.mod", "./cmd/argo", "./cmd/argoexec", "./cmd/workflow-controller"}},
		{name: "Rollcall", folder: "../..", programs: []string{"./cmd/...", "./test/localnet/cmd/demo-chain-binary"}},
		{name: "the images' tool", folder: "../../images/build", programs: []string{"./cmd/image"}},
		// The Cosmos SDK requires newer versions of these small modules.
		{name: "the demo chain", folder: "../../images/demo-chain", ownVersions: []string{
			"github.com/sagikazarmark/locafero", "github.com/sourcegraph/conc", "github.com/spf13/cast", "github.com/spf13/viper", "github.com/syndtr/goleveldb",
		}},
	} {
		before, digests, differ := len(compiled), map[string]string{}, map[string]string{}
		for _, p := range packagesOf(t, part.folder, part.programs) {
			sum := sha256.New()
			fmt.Fprintln(sum, p.ImportPath, p.Module)
			for _, below := range p.Imports {
				fmt.Fprintln(sum, digests[below])
			}
			digests[p.ImportPath] = string(sum.Sum(nil))
			compiled[digests[p.ImportPath]] = true

			switch first := versions[p.Module.Path]; {
			case part.ownRelease && strings.HasPrefix(p.Module.Path, "k8s.io/"):
			case first == "":
				versions[p.Module.Path] = p.Module.Version
			case p.Module.Version != "" && p.Module.Version != first && !slices.Contains(part.ownVersions, p.Module.Path):
				differ[p.Module.Path] = p.Module.Version + ", not " + first
			}
		}
		assert.Empty(t, differ, "%s has other versions than what is built before it: go get the newer one in both", part.name)
		t.Logf("%5d %s", len(compiled)-before, part.name)
	}
	bench.Report(t, bench.AtMost("packages that a first make demo compiles", bench.Count, float64(len(compiled)), mostPackages, "", ""))
	require.LessOrEqual(t, len(compiled), mostPackages)
}

// packagesOf lists what programs are made of, each package after those that it imports.
func packagesOf(t *testing.T, folder string, programs []string) (all []goPackage) {
	t.Helper()
	out := goTool(t, folder, append([]string{"list", "-deps", "-json=ImportPath,Imports,Module"}, programs...)...)
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p goPackage
		require.NoError(t, d.Decode(&p))
		all = append(all, p)
	}
	require.NotEmpty(t, all)
	return all
}

func goTool(t *testing.T, folder string, args ...string) []byte {
	t.Helper()
	var said bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = folder, &said
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	out, err := cmd.Output()
	require.NoError(t, err, said.String())
	return out
}
