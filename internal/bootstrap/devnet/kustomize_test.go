package devnet

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// What the file has of Rollcall is what kustomize makes of manifests/base.
func TestRollcallIsTheBase(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	dir, err := os.MkdirTemp(filepath.Join(root, "manifests"), ".devnet-test-") //nolint:usetesting // kustomize wants paths below a folder
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(`
namespace: pocket
resources: [../base]
components: [../components/cronjob, ../components/watcher, ../components/user-roles]
labels: [{pairs: {app.kubernetes.io/part-of: rollcall}}]
images: [{name: rollcall, newName: local.test/rollcall, newTag: dev}]
`), 0o600))
	want, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), dir)
	require.NoError(t, err)
	text, err := want.AsYaml()
	require.NoError(t, err)
	own, err := options(t).RollcallManifest(true)
	require.NoError(t, err)
	got := objects(t, own)
	delete(got, "Role rollcall-network-pocket")
	delete(got, "RoleBinding rollcall-network-pocket")
	require.Equal(t, objects(t, text), got)
}
