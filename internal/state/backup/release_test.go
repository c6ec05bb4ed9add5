package backup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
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
