package main

import (
	"errors"
	"os"
	"path/filepath"

	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// demoRoles returns what kubectl rollcall rbac prints for the network of each demo, by its path below the directory manifests.
func demoRoles(manifests string) (map[string]string, error) {
	files := map[string]string{}
	for _, overlay := range []string{"overlays/demo", "overlays/demo-each"} {
		text, err := os.ReadFile(filepath.Join(manifests, overlay, "network.yaml"))
		vnet := &v1alpha1.ValidatorNetwork{}
		if err := errors.Join(err, yaml.Unmarshal(text, vnet)); err != nil {
			return nil, err
		}
		vnet.Namespace = "rollcall-demo"
		objects, err := rbac.NetworkGrant(vnet, roster.LayoutOf(vnet)).YAML()
		if err != nil {
			return nil, err
		}
		files[overlay+"/role.yaml"] = "# " + generated + "\n" + string(objects)
	}
	return files, nil
}
