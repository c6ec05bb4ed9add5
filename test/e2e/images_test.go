//go:build e2e

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/daemons"
)

const (
	rollcallImage   = "local.test/rollcall:dev"
	nodeImage       = "local.test/rollcall-node:dev"
	chainRepository = "local.test/rollcall-demo-chain"
	chainImage      = chainRepository + ":dev"
	missingImage    = "local.test/no-such-image:dev"
)

// loadedImages maps the name of each image that this process has loaded to its binary and flags.
// A later test may give the same name other contents.
var loadedImages sync.Map

// binary returns the path of a binary in PATH.
func binary(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	require.NoError(t, err)
	return path
}

// loadImage builds an image of the demo chain from a binary and loads it into the cluster.
func loadImage(t *testing.T, tag, chainBinary string, flags ...string) string {
	t.Helper()
	image, contents := chainRepository+":"+tag, chainBinary+" "+strings.Join(flags, " ")
	if loaded, _ := loadedImages.Load(image); loaded == contents {
		return image
	}
	execute(t, "", "cluster", clusterArgs("load", buildImage(t, image, chainBinary, flags...))...)
	loadedImages.Store(image, contents)
	return image
}

// buildImage returns the archive of an image of the demo chain.
func buildImage(t *testing.T, image, chainBinary string, flags ...string) string {
	t.Helper()
	dir := t.TempDir()
	archive := filepath.Join(dir, "image.tar")
	execute(t, "", "cp", chainBinary, filepath.Join(dir, "demo-chain"))
	execute(t, "", "cp", binary(t, "rollcall-node"), dir)
	execute(t, "", "../../images/demo-chain/image.sh", append([]string{dir, "--tag", image, "--output", archive}, flags...)...)
	return archive
}

// imageWith returns an image of the network's chain that has the handlers of these upgrades.
func (n *network) imageWith(t *testing.T, upgrades ...string) string {
	t.Helper()
	tag, path := upgrades, binary(t, "demo-chain")
	if n.rotatesKeys {
		// This build of the demo chain has a Cosmos SDK that rotates consensus keys.
		daemon, err := daemons.Find("demo-chain")
		require.NoError(t, err)
		path, err = daemon.Binary(t.Context())
		require.NoError(t, err)
		tag = append([]string{"rotation"}, upgrades...)
	}
	return loadImage(t, strings.Join(tag, "-"), path, "--env", "DEMO_CHAIN_UPGRADES="+strings.Join(upgrades, " "))
}

// withBusybox returns the flag that adds a shell to an image.
func withBusybox(t *testing.T) string {
	t.Helper()
	return "--file=" + busyboxPath(t) + ":/usr/bin/busybox"
}

func busyboxPath(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(execute(t, "", "../tool.sh", "busybox"))
}
