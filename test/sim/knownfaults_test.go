//go:build sim

package sim

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// openFault begins the reason of a stored failure that Rollcall could prevent.
const openFault = "An open fault."

var failureLink = regexp.MustCompile(`\(\.\./test/sim/` + failuresDir + `/([\w-]+)\.txt\)`)

// TestScenarios fails once a stored failure is fixed. This test then requires the deletion of its row.
func TestEachKnownFaultHasAStoredFailure(t *testing.T) {
	page, err := os.ReadFile("../../docs/status.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(page), "\n## Known faults\n")
	require.True(t, found, "the status page has no section on known faults")
	section, _, _ = strings.Cut(section, "\n## ")
	_, table, _ := strings.Cut(section, "---|\n")

	var linked, open []string
	for row := range strings.Lines(table) {
		if !strings.HasPrefix(row, "|") {
			break
		}
		links := failureLink.FindAllStringSubmatch(row, -1)
		require.NotEmpty(t, links, "this row links to no file of %s: %s", failuresDir, row)
		for _, link := range links {
			linked = append(linked, link[1])
		}
	}
	for name, e := range expectedFailures {
		if strings.HasPrefix(e.Reason, openFault) {
			open = append(open, name)
		}
	}
	require.ElementsMatch(t, linked, open, "the known faults (A) must link to the stored failures whose reason begins with %q (B)", openFault)
}
