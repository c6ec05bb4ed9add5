package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/packages"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/release"
)

func TestAFailedInstallationIsNotCachedAndAFinishedOneNeedsNoMicromamba(t *testing.T) {
	path := t.TempDir()
	t.Setenv("PATH", path)
	fakeMicromamba := func(script string) {
		require.NoError(t, os.WriteFile(filepath.Join(path, "micromamba"), []byte("#!/bin/sh\nPATH=/usr/bin:/bin\n"+script), 0o755))
	}
	o := options(t)
	o.Log = t.Logf
	c, err := New(o)
	require.NoError(t, err)
	r, err := release.Find("1.30")
	require.NoError(t, err)

	_, err = c.kube(t.Context(), "", r)
	require.ErrorIs(t, err, packages.ErrNoMicromamba)
	require.ErrorContains(t, err, "KUBERNETES=source")

	fakeMicromamba(`mkdir "$5"; echo "nothing provides etcd" >&2; exit 1`)
	_, err = c.kube(t.Context(), "", r)
	require.ErrorContains(t, err, "nothing provides etcd")

	fakeMicromamba(`mkdir "$5" && echo "$*" >"$5/arguments"`)
	dir, err := c.kube(t.Context(), "", r)
	require.NoError(t, err)
	arguments, err := os.ReadFile(filepath.Join(dir, "arguments"))
	require.NoError(t, err)
	require.Contains(t, string(arguments), "--override-channels --channel conda-forge kubernetes-server==1.30.3 ")

	t.Setenv("PATH", t.TempDir())
	again, err := c.kube(t.Context(), "", r)
	require.NoError(t, err)
	require.Equal(t, dir, again)
}
