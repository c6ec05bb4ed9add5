package node

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// siteWithFixedKeys has the keys that the stored volume belongs to.
func siteWithFixedKeys(t *testing.T) Config {
	t.Helper()
	c := site(t)
	made, err := genesis.NewKeys(rand.NewChaCha8([32]byte{}))
	require.NoError(t, err)
	write(t, filepath.Join(c.SecretsDir, genesis.ConsensusEntry), string(made[genesis.ConsensusEntry]))
	return c
}

// Release 149a465 wrote this volume around a placeholder database and a signing state: it refused the
// resync "first", released the key, and was interrupted in the state sync "second".
func TestAVolumeOfRelease149a465(t *testing.T) {
	t.Parallel()
	const stored = "testdata/volume-149a465"
	c := siteWithFixedKeys(t)
	require.NoError(t, os.CopyFS(c.Home, os.DirFS(stored)))
	_, err := run(t, c)
	require.ErrorContains(t, err, "was handed over after height 50")

	takeKey(t, c)
	request(t, c, nodeapi.ResyncRequest{ID: "first"})
	log, err := runAndRead(t, c)
	require.NoError(t, err)
	require.FileExists(t, c.Home+"/saw-config.toml", "the chain binary has started")
	require.Contains(t, log.Sync.Detail, "no synced peer reports", "the stored result of the request")
	require.Equal(t, "previous\n", string(read(t, c.Home, "data/application.db/mark")))
	for _, file := range []func(string) string{identityFile, signingStateFile, handoverFile} {
		require.Equal(t, read(t, file(stored)), read(t, file(c.Home)))
	}
}

// Release 8bb9c874 wrote this volume and its Secret in the demo, through an upgrade at a halt height. A placeholder
// stands for the databases.
func TestAVolumeAndASecretOfRelease8bb9c874(t *testing.T) {
	t.Parallel()
	const stored = "testdata/volume-8bb9c874"
	c := siteWithSecret(t, "testdata/secret-8bb9c874.yaml")
	require.NoError(t, os.CopyFS(c.Home, os.DirFS(stored)))
	_, err := run(t, c)
	require.ErrorContains(t, err, "belongs to another network")
	require.ErrorContains(t, err, "keep this volume, and restore its genesis")

	write(t, filepath.Join(c.GenesisDir, "genesis.json"), string(read(t, stored, "config/genesis.json")))
	_, err = run(t, c)
	require.ErrorContains(t, err, "restarts with the last settings that worked", "the fake binary exits at once, with other settings than the demo's")
	_, err = run(t, c)
	require.NoError(t, err)
	require.Contains(t, string(read(t, c.Home, "saw-config.toml")), "flush_throttle_timeout", "a setting of the demo")
	require.Equal(t, "previous\n", string(read(t, c.Home, "data/application.db/mark")))
	for _, file := range []func(string) string{identityFile, signingStateFile} {
		require.Equal(t, read(t, file(stored)), read(t, file(c.Home)))
	}
}

// Release c3cdd378 wrote this Secret in a devnet. Its rollcall-node then prepared this volume for a fake binary.
func TestAVolumeAndASecretOfReleaseC3cdd378(t *testing.T) {
	t.Parallel()
	const stored = "testdata/volume-c3cdd378"
	c := siteWithSecret(t, "testdata/secret-c3cdd378.yaml")
	require.NoError(t, os.CopyFS(c.Home, os.DirFS(stored)))
	_, err := run(t, c)
	require.NoError(t, err)
	require.FileExists(t, c.Home+"/saw-config.toml", "the chain binary has started")
	for _, file := range []func(string) string{identityFile, signingStateFile} {
		require.Equal(t, read(t, file(stored)), read(t, file(c.Home)))
	}
}

func siteWithSecret(t *testing.T, file string) Config {
	t.Helper()
	c := site(t)
	var secret corev1.Secret
	require.NoError(t, yaml.UnmarshalStrict(read(t, file), &secret))
	for entry, content := range secret.Data {
		write(t, filepath.Join(c.SecretsDir, entry), string(content))
	}
	write(t, filepath.Join(c.GenesisDir, "persistent_peers"), secret.Annotations["rollcall.dev/node-id"]+"@validator-0.invalid:26656")
	return c
}
