package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
)

func TestProfiles(t *testing.T) {
	t.Parallel()
	out, _, err := typed(t, "profile", "list")
	require.NoError(t, err)
	require.Contains(t, out, "pocket          pocketd          upokt    likely  ghcr.io/pokt-network/pocketd\n")
	require.Contains(t, out, "babylon    its x/staking module does not accept messages directly\n")

	out, _, err = typed(t, "profile", "show", "pocket")
	require.NoError(t, err)
	var p profile.Profile
	require.NoError(t, yaml.UnmarshalStrict([]byte(out), &p))
	require.Equal(t, "pokt", p.Options["bech32Prefix"])

	_, _, err = typed(t, "profile", "show", "pokket")
	require.ErrorContains(t, err, `unknown chain "pokket": did you mean pocket?`)
}
