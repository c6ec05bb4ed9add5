package manifests

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

var root = filepath.Join("..", "..")

// besideManifests makes a folder in a copy of the checkout's manifests and workflows.
func besideManifests(t *testing.T, folder string) string {
	t.Helper()
	top := t.TempDir()
	for _, name := range []string{"manifests", "workflows"} {
		require.NoError(t, os.CopyFS(filepath.Join(top, name), os.DirFS(filepath.Join(root, name))))
	}
	require.NoError(t, os.Mkdir(filepath.Join(top, folder), 0o755))
	return filepath.Join(top, folder)
}

// rendering serializes kustomize, which keeps its OpenAPI schema in global maps.
var rendering sync.Mutex

func render(t *testing.T, dir string) []byte {
	t.Helper()
	rendering.Lock()
	defer rendering.Unlock()
	m, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), dir)
	require.NoError(t, err)
	text, err := m.AsYaml()
	require.NoError(t, err)
	return text
}
