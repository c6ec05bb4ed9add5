package rbac

import (
	"errors"
	"fmt"
	"io"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/rollcall-dev/rollcall"
)

// Manifest is the content of one rbac.yaml among the installation manifests that are embedded in this binary.
type Manifest struct {
	// Roles are the rules of each Role, by name.
	Roles map[string][]rbacv1.PolicyRule
	// RolesByAccount are the names of the Roles that are bound to each ServiceAccount.
	RolesByAccount map[string][]string
}

// ReadManifest returns the permissions that a directory below manifests declares, such as "base" or
// "components/watcher".
func ReadManifest(dir string) (Manifest, error) {
	file, err := rollcall.Manifests.Open("manifests/" + dir + "/rbac.yaml")
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = file.Close() }()
	manifest := Manifest{Roles: map[string][]rbacv1.PolicyRule{}, RolesByAccount: map[string][]string{}}
	documents := yaml.NewYAMLToJSONDecoder(file)
	for {
		var object struct {
			Kind     string
			Metadata metav1.ObjectMeta
			Rules    []rbacv1.PolicyRule
			RoleRef  rbacv1.RoleRef
			Subjects []rbacv1.Subject
		}
		switch err := documents.Decode(&object); {
		case errors.Is(err, io.EOF):
			return manifest, nil
		case err != nil:
			return Manifest{}, fmt.Errorf("read the permissions of manifests/%s: %w", dir, err)
		case object.Kind == "Role":
			manifest.Roles[object.Metadata.Name] = object.Rules
		}
		for _, subject := range object.Subjects {
			manifest.RolesByAccount[subject.Name] = append(manifest.RolesByAccount[subject.Name], object.RoleRef.Name)
		}
	}
}

// SharedRules returns the rules of the Role "rollcall", which serves all networks of a namespace.
func SharedRules() ([]rbacv1.PolicyRule, error) {
	base, err := ReadManifest("base")
	return base.Roles[ServiceAccounts[0]], err
}
