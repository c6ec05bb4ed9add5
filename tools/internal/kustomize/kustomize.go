// Package kustomize builds a kustomization that exists only in memory, for the generators.
package kustomize

import (
	"os"
	"path/filepath"
	"sync"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/resource"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"
)

// rendering serializes kustomize, which keeps its OpenAPI schema in global maps.
var rendering sync.Mutex

// Build returns the objects of k, each with the label app.kubernetes.io/part-of=rollcall. The
// resources and components of k are directories below root, in which nothing is written.
func Build(root string, k types.Kustomization) ([]*resource.Resource, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	tmp, err := os.MkdirTemp("", "rollcall-kustomize-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	if tmp, err = filepath.EvalSymlinks(tmp); err != nil {
		return nil, err
	}
	if root, err = filepath.Rel(tmp, root); err != nil { // kustomize rejects absolute paths
		return nil, err
	}
	below := func(dirs []string) (paths []string) {
		for _, dir := range dirs {
			paths = append(paths, filepath.Join(root, dir))
		}
		return paths
	}
	k.Resources, k.Components = below(k.Resources), below(k.Components)
	k.Labels = []types.Label{{Pairs: map[string]string{"app.kubernetes.io/part-of": "rollcall"}}}
	text, err := yaml.Marshal(k)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(tmp, "kustomization.yaml"), text, 0o600); err != nil {
		return nil, err
	}
	rendering.Lock()
	defer rendering.Unlock()
	objects, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), tmp)
	if err != nil {
		return nil, err
	}
	return objects.Resources(), nil
}
