package devnet

import (
	yamlnode "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// role returns the Role and the RoleBinding of the network.
func (o *Options) role() ([]*yamlnode.Node, error) {
	manifest, err := o.Objects(v1alpha1.NetworkKind.Kind)
	if err != nil {
		return nil, err
	}
	n := &v1alpha1.ValidatorNetwork{}
	if err := yaml.Unmarshal(manifest, n); err != nil {
		return nil, err
	}
	n.Namespace = o.Name
	objects, err := rbac.ForNetwork(n, roster.OrderOf(n)).YAML()
	if err != nil {
		return nil, err
	}
	return documents(objects)
}

// withoutDefaultNames removes from the Role rollcall what the network's Role replaces.
func withoutDefaultNames(role *yamlnode.Node) error {
	rules, err := rbac.SharedRules()
	if err != nil {
		return err
	}
	encoded, err := yaml.Marshal(rules)
	if err != nil {
		return err
	}
	parsed, err := documents(encoded)
	if err == nil {
		*field(role, "rules") = *parsed[0].Content[0]
	}
	return err
}
