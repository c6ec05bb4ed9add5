//go:build e2e

package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// matrixRelease is a built daemon.
type matrixRelease struct {
	daemons.Daemon
	path    string // of the binary on this host
	command string // its name in an image
}

func buildRelease(t *testing.T, name, command string) matrixRelease {
	t.Helper()
	daemon, err := daemons.Find(name)
	require.NoError(t, err)
	path, err := daemon.Binary(t.Context())
	require.NoError(t, err)
	return matrixRelease{daemon, path, command}
}

// sharedLibrary matches a path in the output of ldd. Only the dynamic loader has no arrow.
var sharedLibrary = regexp.MustCompile(`(=> )?(/\S+) \(0x`)

// image loads an image with the daemon, its libraries and a shell. Each tag has its own digest.
func (r matrixRelease) image(t *testing.T, tag string) string {
	t.Helper()
	image := "local.test/" + filepath.Base(r.path) + ":" + tag // the binary's name has the digest of its sources
	if strings.Contains(execute(t, "", "kubectl", "get", "nodes", "-o", "jsonpath={.items[*].status.images}"), image) {
		return image
	}
	archive := filepath.Join(t.TempDir(), "image.tar")
	args := []string{
		"-C", "../../images/build", "run", "./cmd/image", "build", "--tag", image, "--output", archive, "--env", "PATH=/bin", "--env", "RELEASE=" + tag,
		"--entrypoint", "/bin/" + r.command, "--file", r.path + ":/bin/" + r.command, "--file", strings.TrimSpace(execute(t, "", "../tool.sh", "busybox")) + ":/bin/busybox",
	}
	if r.Cgo {
		args = append(args, "--env", "LD_LIBRARY_PATH=/lib")
		for _, match := range sharedLibrary.FindAllStringSubmatch(execute(t, "", "ldd", r.path), -1) {
			target := match[2]
			source, err := filepath.EvalSymlinks(target)
			require.NoError(t, err)
			if match[1] != "" {
				target = "/lib/" + filepath.Base(target)
			}
			args = append(args, "--file", source+":"+target)
		}
	}
	execute(t, "", "go", args...)
	execute(t, "", "cluster", clusterArgs("load", archive)...)
	return image
}

// signer builds the remote signer of the daemon's own CometBFT, because forks extend the protocol.
func (r matrixRelease) signer(t *testing.T) string {
	t.Helper()
	path, err := gobuild.Build(t.Context(), daemonSignerTarget(r.Daemon))
	require.NoError(t, err)
	return path
}

func daemonSignerTarget(d daemons.Daemon) gobuild.Target {
	return gobuild.Target{Name: "signer-" + d.Name, Dir: "test/daemons/" + d.Name, Package: "github.com/cometbft/cometbft/cmd/priv_val_server", Cgo: d.Cgo}
}
