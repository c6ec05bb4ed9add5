package cli

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// retainedBlocksOf returns min-retain-blocks of a manifest.
func retainedBlocksOf(t *testing.T, file string) int {
	t.Helper()
	match := regexp.MustCompile(`min-retain-blocks = (\d+)`).FindStringSubmatch(file)
	require.NotNil(t, match, "the manifest keeps all blocks")
	blocks, err := strconv.Atoi(match[1])
	require.NoError(t, err)
	return blocks
}

func TestTheDefaultVolumeHoldsAWeekOfBlocks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		blockTime      time.Duration
		accounts, size string
	}{
		{time.Second, "16", "20Gi"},
		{time.Second, "5", "20Gi"}, // the manual advises generating the manifest again with more accounts
		{time.Second, "17", "20Gi"},
		{time.Second, "200", "130Gi"},
		{100 * time.Millisecond, "16", "130Gi"},
		{time.Minute, "16", "10Gi"},
	} {
		file, said, err := newDevnet(t, nowhere(t), "--chain=juno", "--block-time="+c.blockTime.String(), "--accounts="+c.accounts)
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Duration(retainedBlocksOf(t, file))*c.blockTime, 7*24*time.Hour, "%+v", c)
		size, _ := claimTemplateOf(t, file)
		require.Equal(t, c.size, size, "%+v", c)
		require.NotContains(t, said, "--storage")
	}
}

func TestAnExistingDevnetKeepsItsVolumesAndRetainsWhatFits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		responses map[string]string
		flags     string
	}{
		"one StatefulSet":         {responses: withSmallDevnet(t, "validator")},
		"a StatefulSet for each":  {responses: withSmallDevnet(t, "validator-0-node"), flags: "--each"},
		"the same size in MiB":    {responses: withSmallDevnet(t, "validator"), flags: "--storage=2048Mi"},
		"only the claims remain":  {responses: map[string]string{"/api/v1/namespaces/chain/persistentvolumeclaims/data-validator-0": smallClaim}},
		"no access to the server": {flags: "--storage=2Gi"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file, said, err := newDevnet(t, append(strings.Fields(c.flags), cluster(t, c.responses), "--chain=juno", "--name=chain")...)
			require.NoError(t, err)
			size, _ := claimTemplateOf(t, file)
			require.Equal(t, "2Gi", size)
			require.Equal(t, 172_800, retainedBlocksOf(t, file))
			require.Contains(t, said, "Volumes of 2Gi keep the blocks of 48 hours")
		})
	}
}

func TestVolumesThatCannotHoldTheShortestRetentionAreReported(t *testing.T) {
	t.Parallel()
	_, said, err := newDevnet(t, cluster(t, withSmallDevnet(t, "validator")), "--chain=juno", "--name=chain", "--block-time=100ms")
	require.NoError(t, err)
	require.Contains(t, said, "Volumes of 2Gi are full after about 21 hours, which halts the chain. A new devnet without --storage gets 130Gi, and keeps a week.\n")
}

func TestAStorageThatCannotWorkIsRefused(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--storage=20GB":                           `invalid --storage "20GB": must be a size of at least 1Gi, such as 20Gi`,
		"--storage=20":                             `invalid --storage "20"`,
		"--storage=20m":                            `invalid --storage "20m"`,
		"--storage=50Gi --name=chain":              "StatefulSet validator has claims of 2Gi with ReadWriteOncePod, which Kubernetes cannot change",
		"--access-mode=ReadWriteOnce --name=chain": "omit --storage and --access-mode",
	} {
		file, _, err := newDevnet(t, append(strings.Fields(flags), cluster(t, withSmallDevnet(t, "validator")), "--chain=juno")...)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
		require.Empty(t, file)
	}
}
