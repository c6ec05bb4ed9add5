package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheManifestHasTheRolesForUsers(t *testing.T) {
	t.Parallel()
	for _, o := range []*Options{options(t), options(t, joining(Join{}))} {
		_, all := file(t, o)
		for _, role := range []string{"rollcall-viewer", "rollcall-operator", "rollcall-job-runner"} {
			require.NotNil(t, all["Role "+role], role)
			require.Nil(t, all["RoleBinding "+role], "the user decides who gets %s", role)
		}
	}
}
