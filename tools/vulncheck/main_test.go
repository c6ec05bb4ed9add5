//go:build long

package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// database writes a vulnerability database in which each advisory covers all of Argo's module, and returns its flag.
func database(t *testing.T, ids ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, id := range ids {
		entry := fmt.Appendf(nil, `{"id": %q, "modified": "2026-01-01T00:00:00Z", "affected": [{"package": {"name": %q, "ecosystem": "Go"},
			"ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}]}]}`, id, argoModule)
		require.NoError(t, os.WriteFile(filepath.Join(dir, id+".json"), entry, 0o600))
	}
	return "-db=file://" + dir
}

func TestOnlyTheListedAdvisoriesAreAccepted(t *testing.T) {
	t.Chdir("../..")
	path, err := exec.CommandContext(t.Context(), "test/tool.sh", "govulncheck").Output()
	require.NoError(t, err)
	govulncheck, listed := strings.TrimSpace(string(path)), slices.Sorted(maps.Keys(accepted))

	var out strings.Builder
	require.NoError(t, check(t.Context(), &out, govulncheck, database(t, listed...), "./cmd/..."))
	require.Equal(t, len(listed), strings.Count(out.String(), "is accepted"))

	require.ErrorContains(t, check(t.Context(), &out, govulncheck, database(t, append(listed, "GO-0000-0001")...), "./cmd/..."), "is reachable")
	require.Contains(t, out.String(), "GO-0000-0001 affects "+argoModule)
}
