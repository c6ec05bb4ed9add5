package backup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Release 149a465 wrote this backup on a cluster, in the middle of an upgrade.
func TestABackupOfRelease149a465OpensWhole(t *testing.T) {
	t.Parallel()
	n := openStored(t, "testdata/backup-149a465.yaml")
	require.Len(t, n.Status.Roster, 4)
	require.Equal(t, "halt-height-326", n.Status.Upgrades[0].Name)
}

// Release 475c4f2d wrote this backup on a cluster, in the middle of a roll.
func TestABackupOfRelease475c4f2dOpensWhole(t *testing.T) {
	t.Parallel()
	n := openStored(t, "testdata/backup-475c4f2d.yaml")
	require.Equal(t, v1alpha1.TransitionRestart, n.Status.Roster[1].Transition.Kind)
}

// Release 8bb9c874 wrote this backup of the demo, with the keys of its five validators.
func TestABackupOfRelease8bb9c874KeepsItsKeys(t *testing.T) {
	t.Parallel()
	const file = "testdata/backup-8bb9c874.yaml"
	n := openStored(t, file)
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	stored, err := Parse(raw, file)
	require.NoError(t, err)
	identity, err := os.ReadFile("testdata/backup-8bb9c874.identity")
	require.NoError(t, err)
	data, err := stored.Keys.decrypt(string(identity))
	require.NoError(t, err)

	validators, layout := stored.validatorsWithKeys(n), roster.LayoutOf(n)
	var gaps Gaps
	current := &Document{Keys: &Keys{Secrets: stored.Keys.Secrets, Held: inspectKeys(n, validators, expectedKeys(n, layout, nil), data, &gaps)}}
	require.Empty(t, gaps)
	require.Equal(t, []int{5, 5}, []int{current.Keys.Count(ConsensusKey), current.Keys.Count(OperatorKey)})
	require.NoError(t, current.checkReplaces(raw, file))
	current.Keys.Held = current.Keys.Held[1:]
	require.ErrorContains(t, current.checkReplaces(raw, file), "only that backup has the consensus key of validator-0")
}

// openStored returns the network of a backup, and requires that the backup loses no field.
func openStored(t *testing.T, file string) *v1alpha1.ValidatorNetwork {
	t.Helper()
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	d, err := Parse(raw, "the file")
	require.NoError(t, err)
	again, err := d.Marshal()
	require.NoError(t, err)
	require.YAMLEq(t, string(raw), string(again))
	n, err := d.decodeNetwork()
	require.NoError(t, err)
	return n
}

// Release c3cdd378 wrote this backup of a devnet, with its genesis and the keys of its candidates.
func TestABackupOfReleaseC3cdd378KeepsItsKeys(t *testing.T) {
	t.Parallel()
	const file = "testdata/backup-c3cdd378.yaml"
	n := openStored(t, file)
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	stored, err := Parse(raw, file)
	require.NoError(t, err)
	identity, err := os.ReadFile("testdata/backup-c3cdd378.identity")
	require.NoError(t, err)
	data, err := stored.Keys.decrypt(string(identity))
	require.NoError(t, err)
	var gaps Gaps
	require.Equal(t, stored.Keys.Held, inspectKeys(n, stored.validatorsWithKeys(n), expectedKeys(n, roster.LayoutOf(n), nil), data, &gaps))
	require.Empty(t, gaps)
	require.Greater(t, stored.Keys.Count(ConsensusKey), len(n.Status.Roster))
}
