// Package gobuild builds the Go programs that tests and test clusters run, each from a
// module of its own, and keeps them in a cache folder under a name made of the digest of
// all that decides the result.
//
// It guarantees that a program is built once per digest, whoever asks at the same
// time, and that what has the final name is whole. It doesn't notice a change of
// what a program loads when it starts, such as a C library, nor of dependencies that
// go.sum doesn't name.
package gobuild

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// Target is a program to build.
type Target struct {
	// Name of the program, and of its file in the cache before the digest.
	Name string
	// Dir is the folder to build in, Package what to build: "." or import paths.
	Dir, Package string
	// Sources are folders and files, relative to Dir, whose content decides whether to
	// build again; Dir itself always does. Tests, scripts and documents don't count.
	Sources []string
	// Variables are link-time values, such as "main.version=v1".
	Variables []string
	// Flags are more flags of `go build`.
	Flags []string
	// Cgo links C code, for programs that can't be had without.
	Cgo bool
}

// Builder builds into a cache folder.
type Builder struct {
	// Dir of the results.
	Dir string
	// Log gets a line when a build starts, now and then while it lasts, and when it ends.
	Log func(format string, args ...any)
}

// CacheDir is the project's folder in the user's cache folder: XDG_CACHE_HOME or ~/.cache.
func CacheDir() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the cache folder (set HOME or XDG_CACHE_HOME): %w", err)
	}
	return filepath.Join(dir, "rollcall"), nil
}

// Build returns the path of a program in the user's cache folder, built if need be: that
// takes minutes with a cold Go build cache, seconds otherwise, and is told on standard error.
// The target's Dir is relative to the checkout.
func Build(ctx context.Context, t Target) (string, error) {
	root, err := Checkout()
	if err != nil {
		return "", err
	}
	t.Dir = filepath.Join(root, t.Dir)
	cache, err := CacheDir()
	if err != nil {
		return "", err
	}
	b := Builder{Dir: filepath.Join(cache, "bin"), Log: func(format string, args ...any) {
		fmt.Fprintf(os.Stderr, format+"\n", args...)
	}}
	path, _, err := b.Build(ctx, t)
	return path, err
}

// Build returns the path of the program, and whether it was there already.
func (b Builder) Build(ctx context.Context, t Target) (path string, cached bool, err error) {
	digest, err := t.digest(ctx)
	if err != nil {
		return "", false, err
	}
	return b.Once(ctx, t.Name, digest, func(ctx context.Context, out string) error { return b.Compile(ctx, t, out) })
}

// digest covers all that decides the program: sources without tests, module files,
// compiler, platform and flags.
func (t Target) digest(ctx context.Context) (string, error) {
	version, err := Version(ctx, t.Dir)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %q %v\n", version, t.Arguments("OUT"), t.Cgo)
	for _, source := range append([]string{"."}, t.Sources...) {
		err := filepath.WalkDir(filepath.Join(t.Dir, source), func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || !decides(d.Name()) {
				return err
			}
			rel, err := filepath.Rel(t.Dir, path)
			if err != nil {
				return err
			}
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			fmt.Fprintln(sum, filepath.ToSlash(rel), len(content))
			sum.Write(content)
			return nil
		})
		if err != nil {
			return "", fmt.Errorf("read sources of %s: %w", t.Name, err)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// decides reports whether a program may differ when the file does: it may be embedded.
func decides(name string) bool {
	ext := filepath.Ext(name)
	return ext != ".md" && ext != ".sh" && !strings.HasSuffix(name, "_test.go")
}

// Version is that of Go for the module in a folder, with the platform.
func Version(ctx context.Context, dir string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "go", "env", "GOVERSION")
	cmd.Dir, cmd.Env = dir, Environment(false)
	version, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("ask for the Go version (is Go installed and in PATH?): %w", err)
	}
	return fmt.Sprintf("%s %s/%s", bytes.TrimSpace(version), runtime.GOOS, runtime.GOARCH), nil
}
