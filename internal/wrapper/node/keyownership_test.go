package node

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

func mustRun(t *testing.T, c Config) {
	t.Helper()
	code, err := run(t, c)
	require.NoError(t, err)
	require.Equal(t, 42, code, "the daemon was started")
}

func TestAVolumeRefusesAKeyThatItHandedOver(t *testing.T) {
	t.Parallel()
	c := site(t)
	mustRun(t, c)
	write(t, signingStateFile(c.Home), `{"height":"7","round":0,"step":3}`)
	key := read(t, c.SecretsDir, genesis.ConsensusEntry)
	takeKey(t, c)
	mustRun(t, c)

	write(t, filepath.Join(c.SecretsDir, genesis.ConsensusEntry), string(key))
	_, err := run(t, c)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.ErrorContains(t, err, "was handed over after height 7")
	require.NoFileExists(t, filepath.Join(c.keysDir(), genesis.ConsensusEntry))

	write(t, filepath.Join(c.SecretsDir, signingStateEntry), `{"height":"7","round":0,"step":3}`)
	_, err = run(t, c)
	require.Equal(t, fault.Refused, fault.CodeOf(err), "a signing state from before the handover permits nothing")

	write(t, filepath.Join(c.SecretsDir, signingStateEntry), `{"height":"90","round":0,"step":3}`)
	mustRun(t, c)
	mustRun(t, c)
	require.JSONEq(t, `{"height":"90","round":0,"step":3}`, string(read(t, signingStateFile(c.Home))))
}

func TestAKeyReturnsFromTheNodesSignerOnlyOnAPeersEvidence(t *testing.T) {
	t.Parallel()
	c := site(t)
	mustRun(t, c)
	write(t, signingStateFile(c.Home), `{"height":"7","round":0,"step":3}`)
	key := read(t, c.SecretsDir, genesis.ConsensusEntry)
	public, err := keys.ParseConsensus(key)
	require.NoError(t, err)
	takeKey(t, c)
	mustRun(t, c)
	require.NoError(t, recordSignerConnected(c.Home, keys.Address(public)))
	mustRun(t, c)

	write(t, filepath.Join(c.SecretsDir, genesis.ConsensusEntry), string(key))
	_, err = run(t, c)
	require.Equal(t, fault.Transient, fault.CodeOf(err))
	require.ErrorContains(t, err, "no peer can report whether the key of validator-0 signs elsewhere")
}

func TestAVolumeThatNeverSignedTakesAnyKey(t *testing.T) {
	t.Parallel()
	for name, floor := range map[string]string{"without a signing state": "", "with only a minimum signing height": `{"height":"90","round":0,"step":3}`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := site(t)
			if floor != "" {
				write(t, filepath.Join(c.SecretsDir, signingStateEntry), floor)
			}
			mustRun(t, c)
			nodeKey := read(t, c.SecretsDir, genesis.NodeEntry)
			giveKeys(t, c)
			write(t, filepath.Join(c.SecretsDir, genesis.NodeEntry), string(nodeKey))
			mustRun(t, c)
			public, err := keys.ParseConsensus(read(t, c.SecretsDir, genesis.ConsensusEntry))
			require.NoError(t, err)
			id, _, err := readIdentity(c.Home)
			require.NoError(t, err)
			require.Equal(t, keys.Address(public), id.ConsensusAddress)
		})
	}
}
