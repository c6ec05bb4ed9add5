package cosmos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestNoHaltHeightDiffersFromAnUnreportedOne(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	a := adapterFor(t, f)
	for _, want := range []uint64{0, 48000} {
		f.answers[pathNodeConfig] = message(nil).addString(1, "0stake").addString(2, "0").addString(3, "0").addUint(4, want)
		height, err := a.HaltHeight(t.Context(), f.Endpoint)
		require.NoError(t, err)
		require.EqualValues(t, want, height)
	}
	f.answers[pathNodeConfig] = message(nil).addString(1, "0stake")
	require.ErrorIs(t, second(a.HaltHeight(t.Context(), f.Endpoint)), chain.ErrHaltHeightUnreported)
	f.refusals = map[string]outcome{pathNodeConfig: missingModule}
	require.ErrorIs(t, second(a.HaltHeight(t.Context(), f.Endpoint)), chain.ErrHaltHeightUnreported)
	f.refusals[pathNodeConfig] = failedQuery
	_, err := a.HaltHeight(t.Context(), f.Endpoint)
	require.Error(t, err)
	require.NotErrorIs(t, err, chain.ErrHaltHeightUnreported)
}

func TestTheHaltVariableFollowsTheBinary(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	for binary, want := range map[string]string{
		"gaiad": "GAIAD_HALT_HEIGHT", "celestia-appd.v4": "CELESTIA_APPD_V4_HALT_HEIGHT", "<appd>": "", "": "", "my chain": "", "rollcall": "",
	} {
		f.answers[pathNodeInfo] = message(nil).addMessage(2, message(nil).addString(2, binary))
		name, err := adapterFor(t, f).HaltVariable(t.Context(), f.Endpoint)
		require.NoError(t, err)
		require.Equal(t, want, name, binary)
	}
	require.NoError(t, second(parseSettings(map[string]string{chain.HaltVariableOption: "HALT_HEIGHT"})))
	require.ErrorContains(t, second(parseSettings(map[string]string{chain.HaltVariableOption: "HALT_HEIGHT=5"})), "GAIAD_HALT_HEIGHT")
}
