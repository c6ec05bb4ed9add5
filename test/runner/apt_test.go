package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fakeAptGet starts without package lists, and fails while another one runs, as the real one does.
const fakeAptGet = `#!/bin/sh
cd "$XDG_CACHE_HOME" && mkdir busy || exit 100
trap 'rmdir busy' EXIT
sleep 0.05
case "$*" in
*update*) touch lists ;;
*) for last; do :; done; [ -e lists ] && echo "$last" >>installed ;;
esac
`

func TestCasesInstallPackagesAtTheSameTime(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "apt-get"), []byte(fakeAptGet), 0o755))
	packages := []string{"package-a", "package-b", "package-c"}
	var running sync.WaitGroup
	for _, name := range packages {
		running.Go(func() {
			cmd := exec.CommandContext(t.Context(), "bash", "-c", debian(name, name))
			cmd.Dir = "../.."
			cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+dir, "PATH="+dir+":"+os.Getenv("PATH"))
			out, err := cmd.CombinedOutput()
			assert.NoError(t, err, "%s", out)
		})
	}
	running.Wait()
	installed, err := os.ReadFile(filepath.Join(dir, "installed"))
	require.NoError(t, err)
	require.ElementsMatch(t, packages, strings.Fields(string(installed)))
}
