package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// holding returns a document with keys that have these fingerprints.
func holding(fingerprints ...string) *Document {
	d := document()
	for _, fingerprint := range fingerprints {
		if d.Keys == nil {
			d.Keys = &Keys{}
		}
		d.Keys.Held = append(d.Keys.Held, HeldKey{"validator-" + fingerprint, ConsensusKey, fingerprint})
	}
	return &d
}

func TestABackupReplacesOnlyABackupWithoutFurtherKeys(t *testing.T) {
	t.Parallel()
	for _, location := range []Location{"configmap/demo", Location(filepath.Join(t.TempDir(), "backup.yaml"))} {
		clients := &kube.Clients{Namespace: "net", Kube: fake.NewSimpleClientset()}
		_, err := location.Read(t.Context(), clients)
		require.Equal(t, fault.Config, fault.CodeOf(err))
		complete := holding("a", "b")
		complete.Genesis = &Genesis{Data: map[string]string{"genesis.json": "{}"}}
		for _, d := range []*Document{holding(), holding("a"), complete, complete} {
			_, err := location.Write(t.Context(), clients, d, false)
			require.NoError(t, err)
		}
		for want, d := range map[string]*Document{
			"specify a recipient to include the keys":                   holding(),
			"only that backup has the consensus key of validator-b and": holding("a", "c", "d"),
			"only that backup has the genesis; keep that backup":        holding("a", "b"),
		} {
			for _, dryRun := range []bool{true, false} {
				_, err := location.Write(t.Context(), clients, d, dryRun)
				require.ErrorContains(t, err, want)
				require.Equal(t, fault.Refused, fault.CodeOf(err))
			}
		}
		stored, err := location.Read(t.Context(), clients)
		require.NoError(t, err)
		want, err := complete.Marshal()
		require.NoError(t, err)
		require.Equal(t, string(want), string(stored))
	}
}

func TestABackupReplacesNothingElse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	identity := filepath.Join(dir, "key.txt")
	require.NoError(t, os.WriteFile(identity, []byte("AGE-SECRET-KEY-1X"), 0o600))
	clients := &kube.Clients{Namespace: "net", Kube: fake.NewSimpleClientset(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "genesis", Namespace: "net"}})}
	for _, location := range []string{identity, dir, filepath.Join(dir, "no", "folder"), "configmap/genesis"} {
		_, err := Location(location).Write(t.Context(), clients, holding(), false)
		require.Equal(t, fault.Config, fault.CodeOf(err), location)
		require.NotContains(t, err.Error(), "AGE-SECRET")
	}
	kept, err := os.ReadFile(identity)
	require.NoError(t, err)
	require.Equal(t, "AGE-SECRET-KEY-1X", string(kept))
	_, err = Location("configmap/genesis").Read(t.Context(), clients)
	require.ErrorContains(t, err, "no entry backup.yaml")
}

func TestOnlyTheOwnerCanReadAFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "backup.yaml")
	_, err := Location(path).Write(t.Context(), nil, holding(), false)
	require.NoError(t, err)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, entries, 1, "nothing half-written is left")
}
