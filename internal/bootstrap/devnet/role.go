package devnet

import (
	yamlnode "go.yaml.in/yaml/v4"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// roleDocuments returns the Role and the RoleBinding that give Rollcall access to this network's workloads and Secrets.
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
	return parseDocuments(objects)
}
