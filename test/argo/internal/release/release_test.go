package release

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// chosen is the release that the variable ARGO asks for, like the tool's.
func chosen(t *testing.T) Release {
	t.Helper()
	r, err := Find(os.Getenv("ARGO"))
	require.NoError(t, err)
	return r
}

func builder(t *testing.T) Builder {
	t.Helper()
	return Builder{Release: chosen(t), Cache: t.TempDir(), Log: t.Logf}
}

func TestFind(t *testing.T) {
	t.Parallel()
	for asked, want := range map[string]string{
		"": "lean", "Lean": "lean", "3.7": "3.7", "3.6": "3.6", " v3.6.18": "3.6", "4": "4.1", "4.x": "4.1", "4.1": "4.1", "3": "3.7",
	} {
		got, err := Find(asked)
		require.NoError(t, err)
		require.Equal(t, want, got.Line, "%q", asked)
	}
	for _, asked := range []string{"3.5", "3.70", "4.2", "latest", "x"} {
		_, err := Find(asked)
		require.ErrorIs(t, err, ErrUnknown)
		require.ErrorContains(t, err, "use 3.7, 3.6, 4.1")
	}
}

func TestReleaseOfAnInstalledVersion(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{"v3.7.18-lean": "lean", "v3.7.18": "3.7", "v3.6.18": "3.6", "v3.6.2": "3.6", "v4.1.4": "4.1", "v4.10.0": "", "": "", "latest": ""} {
		got, ok := Of(version)
		require.Equal(t, want != "", ok, version)
		require.Equal(t, want, got.Line, version)
	}
}

func TestPinnedModuleIsWhatTheProxyServes(t *testing.T) {
	t.Parallel()
	dir, err := chosen(t).Download(t.Context())
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(dir, "manifests/base/workflow-controller/workflow-controller-deployment.yaml"))
}

func TestSourceCopyHasWhatTheModuleArchiveLacks(t *testing.T) {
	t.Parallel()
	r := chosen(t)
	module, err := r.Download(t.Context())
	require.NoError(t, err)
	for _, a := range r.additions {
		require.NoFileExists(t, filepath.Join(module, a.Path), "no longer needed")
	}
	src := t.TempDir()
	require.NoError(t, r.copySource(module, src))
	for _, a := range r.additions {
		require.FileExists(t, filepath.Join(src, a.Path))
	}
	for _, p := range Programs() {
		require.DirExists(t, filepath.Join(src, "cmd", p))
	}
	require.FileExists(t, filepath.Join(src, "go.sum"))
	require.NoDirExists(t, filepath.Join(src, "docs"))
	require.ErrorContains(t, r.copySource(src, t.TempDir()), "the module has this file by now")
}

func TestKeyDependsOnTheReleaseAndNotOnTheCache(t *testing.T) {
	t.Parallel()
	one, err := builder(t).Locate(t.Context())
	require.NoError(t, err)
	two, err := builder(t).Locate(t.Context())
	require.NoError(t, err)
	require.Equal(t, one.Key, two.Key)
	require.NotEqual(t, one.Dir, two.Dir)
	require.False(t, one.Complete())
}

func TestBuildOfThePinnedVersionIsStampedAsARelease(t *testing.T) {
	t.Parallel()
	r := chosen(t)
	flags := strings.Join(r.target("").Arguments("out"), " ")
	for _, want := range []string{
		"-X " + r.Module + ".version=" + r.Version, ".gitTag=" + r.Version, ".gitTreeState=clean", "-trimpath",
		"./cmd/workflow-controller ./cmd/argoexec ./cmd/argo",
	} {
		require.Contains(t, flags, want)
	}
}

func TestFinishedBuildIsFoundAgain(t *testing.T) {
	t.Parallel()
	b := builder(t)
	bins := complete(t, b)
	got, err := b.Build(t.Context())
	require.NoError(t, err)
	require.Equal(t, bins, got)
}

// complete fakes a finished build.
func complete(t *testing.T, b Builder) Binaries {
	t.Helper()
	bins, err := b.Locate(t.Context())
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(bins.Dir, 0o755))
	for _, p := range Programs() {
		require.NoError(t, os.WriteFile(bins.Path(p), nil, 0o755))
	}
	return bins
}

func TestCancelledBuildLeavesNothing(t *testing.T) {
	t.Parallel()
	b := builder(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	b.Log = func(format string, args ...any) {
		t.Logf(format, args...)
		cancel(syscall.EINTR)
	}
	_, err := b.Build(ctx)
	require.Error(t, err)
	left, err := filepath.Glob(filepath.Join(b.Cache, "bin", "argo*"))
	require.NoError(t, err)
	require.Empty(t, left)
}
