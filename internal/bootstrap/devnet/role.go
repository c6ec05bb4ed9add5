package devnet

import (
	"slices"

	yamlnode "go.yaml.in/yaml/v4"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// roleDocuments returns the Role and the RoleBinding that give Rollcall access to this network's workloads and Secrets. A user
// who may create the namespace also gets the cluster-wide objects for reading Nodes.
func (o *Options) roleDocuments() ([]*yamlnode.Node, error) {
	manifest, err := o.ObjectsOfKinds(v1alpha1.NetworkKind.Kind)
	if err != nil {
		return nil, err
	}
	vnet := &v1alpha1.ValidatorNetwork{}
	if err := yaml.Unmarshal(manifest, vnet); err != nil {
		return nil, err
	}
	vnet.Namespace = o.Name
	objects, err := rbac.NetworkGrant(vnet, roster.LayoutOf(vnet)).YAML()
	if err != nil {
		return nil, err
	}
	if o.ownsNamespace() {
		role, binding := rbac.NodeReader(o.Name)
		reader, err := rbac.YAML(role, binding)
		if err != nil {
			return nil, err
		}
		objects = slices.Concat(objects, []byte("---\n"), reader)
	}
	return parseDocuments(objects)
}
