package release

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

func (b Builder) cache() gobuild.Builder {
	return gobuild.Builder{Dir: filepath.Join(b.Cache, "bin"), Log: b.Log}
}

// name of the programs' folder in the cache, before the key.
func (b Builder) name() string { return "argo-" + b.Release.Name() }

// Build returns the programs, building them if the cache has none.
func (b Builder) Build(ctx context.Context) (Binaries, error) {
	bins, err := b.Locate(ctx)
	if err != nil {
		return Binaries{}, err
	}
	_, _, err = b.cache().Once(ctx, b.name(), bins.Key, b.compile)
	return bins, err
}

// compile makes a folder with the programs.
func (b Builder) compile(ctx context.Context, out string) (err error) {
	src := out + ".source"
	if err := errors.Join(os.RemoveAll(src), os.MkdirAll(src, 0o755), os.MkdirAll(out, 0o755)); err != nil {
		return fmt.Errorf("make work folders: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(src)) }()
	if err := b.Release.WriteSource(ctx, src); err != nil {
		return err
	}
	if err := b.cache().Compile(ctx, b.Release.target(src), out); err != nil {
		return err
	}
	if !(Binaries{Dir: out}).Complete() {
		return fmt.Errorf("build of Argo Workflows %s lacks one of %s", b.Release.Version, strings.Join(Programs(), ", "))
	}
	return nil
}
