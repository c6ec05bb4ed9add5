package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// What a node tells is compared in internal/chain/cosmos, and on a chain in test/localnet.
func TestProfileCheckRefuses(t *testing.T) {
	t.Parallel()
	node := hangUp(t)
	for want, args := range map[string][]string{
		`unknown chain "osmosys": did you mean osmosis?`: {"osmosys", "--node=" + node},
		"is not an HTTP URL":                             {"osmosis", "--node=" + strings.Replace(node, "http", "tcp+x", 1)},
		"--profile cannot be used together":              {"osmosis", "--profile=mine.yaml", "--node=" + node},
	} {
		_, _, err := typed(t, append([]string{"profile", "check", nowhere(t)}, args...)...)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err), want)
	}
}
