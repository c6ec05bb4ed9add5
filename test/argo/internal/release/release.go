// Package release turns the published Go module of Argo Workflows into the
// three programs a cluster needs: workflow-controller, argoexec and the argo
// command line.
//
// It guarantees that the module's content is the pinned one (its checksum is
// compared), that the result is static and reports the release's version, that a
// finished build is found again by everything it depends on, and that two
// callers at once build once. It does not guarantee the web UI: the module does
// not contain its built files, so "argo server" serves a placeholder page.
package release

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// Names of the programs, which are also their file names.
const (
	Controller = "workflow-controller"
	Executor   = "argoexec"
	CLI        = "argo"
)

// downloadLimit bounds the download of the module itself, some 10 MB.
const downloadLimit = 5 * time.Minute

// Programs lists what Build makes.
func Programs() []string { return []string{Controller, Executor, CLI} }

// Builder builds a release into a cache folder.
type Builder struct {
	Release Release
	// Cache is the folder that outlives the checkout, e.g. ~/.cache/rollcall.
	Cache string
	// Log gets a line when something long starts, every 15 s while it lasts,
	// and when it ends.
	Log func(format string, args ...any)
}

// Binaries are the finished programs.
type Binaries struct {
	// Version is the release's Name.
	Version string
	// Key is the content address: it changes with the release, the Go release,
	// the platform and the way of building, and with nothing else.
	Key string
	// Dir holds the programs under their plain names; it is fit for PATH.
	Dir string
}

// Path of one of the Programs.
func (b Binaries) Path(program string) string { return filepath.Join(b.Dir, program) }

// Complete reports whether all programs are there.
func (b Binaries) Complete() bool {
	for _, p := range Programs() {
		if info, err := os.Stat(b.Path(p)); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}

// Locate tells where the programs are or will be, without building.
func (b Builder) Locate(ctx context.Context) (Binaries, error) {
	goVersion, err := gobuild.Version(ctx, os.TempDir()) // outside any module, so that a go.mod's toolchain line has no say
	if err != nil {
		return Binaries{}, err
	}
	replacements, err := b.Release.replacements()
	if err != nil {
		return Binaries{}, err
	}
	h := sha256.New()
	fmt.Fprintf(h, "%q\n", replacements) // in the order of the paths
	fmt.Fprintf(h, "%s@%s %s\n%s\n%q\n%q\n", b.Release.Module, b.Release.Version, b.Release.Sum, goVersion, b.Release.target("").Arguments("OUT"), b.Release.additions)
	key := hex.EncodeToString(h.Sum(nil))
	return Binaries{Version: b.Release.Name(), Key: key, Dir: b.cache().Path(b.name(), key)}, nil
}

// Download fetches the module, or finds it in Go's module cache, checks it
// against the pinned checksum, and returns its folder, which is read-only.
func (r Release) Download(ctx context.Context) (string, error) {
	module := r.Module + "@" + r.Version
	ctx, cancel := context.WithTimeout(ctx, downloadLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
	cmd.Env = gobuild.Environment(false)
	cmd.Dir = os.TempDir()
	out, err := cmd.Output()
	var result struct{ Dir, Sum, Error string }
	if jsonErr := json.Unmarshal(out, &result); jsonErr == nil && result.Error != "" {
		return "", fmt.Errorf("download %s (is the module proxy reachable?): %s", module, result.Error)
	}
	if err != nil {
		return "", fmt.Errorf("download %s: %w", module, err)
	}
	if result.Sum != r.Sum {
		return "", fmt.Errorf("check %s: checksum is %s, pinned is %s; do not use this module", module, result.Sum, r.Sum)
	}
	return result.Dir, nil
}

// target is the one "go build" that makes all programs, in a folder. The time zones that
// CronWorkflows name are in the controller by an import of its own.
func (r Release) target(folder string) gobuild.Target {
	t := gobuild.Target{Name: "Argo Workflows " + r.Name(), Dir: folder, Flags: []string{"-mod=readonly"}}
	if r.Line == leanLine {
		t.Flags = append(t.Flags, "-modfile=lean.mod")
	}
	for _, v := range [][2]string{
		{"version", r.Version}, {"gitTag", r.Version}, {"gitCommit", r.commit}, {"gitTreeState", "clean"}, {"buildDate", r.date},
	} {
		t.Variables = append(t.Variables, r.Module+"."+v[0]+"="+v[1])
	}
	for _, p := range Programs() {
		t.Package += " ./cmd/" + p
	}
	return t
}
