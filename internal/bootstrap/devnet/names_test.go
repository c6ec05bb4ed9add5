package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
)

// kubectl reads YAML 1.1, in which these words are not strings.
func TestANameThatLooksLikeAnotherTypeStaysAString(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"no", "on", "y", "null", "true", "123"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, all := file(t, options(t, func(o *Options) { o.Name, o.RollcallImage, o.PullSecrets = name, name, []string{name} }))
			for title, object := range all {
				if object.GetKind() != "Namespace" {
					require.Equal(t, name, object.GetNamespace(), title)
				}
			}
			require.Equal(t, name, as[rbacv1.RoleBinding](t, all["RoleBinding rollcall"]).Subjects[0].Namespace)
		})
	}
}
