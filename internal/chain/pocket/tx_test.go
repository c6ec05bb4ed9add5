package pocket

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestARemoteSignerIsRefused(t *testing.T) {
	t.Parallel()
	v := recordedValidator(t)
	_, err := (&Adapter{}).Identity(v)
	require.NoError(t, err)
	v.HasRemoteSigner = true
	_, err = (&Adapter{}).Identity(v)
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.EqualError(t, err, "Secret validators-private-keys holds only the validator's public key, but Pocket V1 transactions are signed with the private key; "+
		"put the private key in the Secret: this chain does not support remote signers")
}
