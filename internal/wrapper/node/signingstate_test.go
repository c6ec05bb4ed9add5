package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestTheHigherSigningStateCounts(t *testing.T) {
	t.Parallel()
	c := site(t)
	entry := func(text string) {
		require.NoError(t, os.WriteFile(filepath.Join(c.SecretsDir, signingStateEntry), []byte(text), 0o600))
	}
	const own, floor = `{"height":"7","round":0,"step":3}`, `{"height":"48231","round":0,"step":3}`
	entry(floor)
	_, err := run(t, c)
	require.NoError(t, err)
	require.JSONEq(t, floor, string(read(t, signingStateFile(c.Home))), "the key has signed elsewhere before")
	entry(own)
	_, err = run(t, c)
	require.NoError(t, err)
	require.JSONEq(t, floor, string(read(t, signingStateFile(c.Home))), "what the volume has isn't forgotten")
	for _, bad := range []string{"48231", `{"height":48231}`, `{}`, `{"height":"-1"}`} {
		entry(bad)
		_, err = run(t, c)
		require.True(t, fault.HasCode(err, fault.Config), "%s: %v", bad, err)
		require.ErrorContains(t, err, `use the form {"height":"48231","round":0,"step":3}`)
	}
}

func TestASigningStateIsStoredOnlyAsCometBFTCanLoadIt(t *testing.T) {
	t.Parallel()
	const signed = `{"height":"48231","round":1,"step":2,"signature":"AAEC","signbytes":"0A0B"}`
	for name, scene := range map[string]struct{ volume, secret, want string }{
		"the documented TMKMS form is converted":     {"", `{"height":"48231","round":"0","step":3}`, `{"height":"48231","round":0,"step":3}`},
		"a TMKMS prevote is a CometBFT prevote":      {"", `{"height":"48231","round":"2","step":1,"block_id":null}`, `{"height":"48231","round":2,"step":2}`},
		"a signature is kept":                        {"", signed, signed},
		"a later round of the same height counts":    {`{"height":"48231","round":0,"step":3}`, signed, signed},
		"a TMKMS state on the volume is repaired":    {`{"height":"48231","round":"0","step":3}`, "", `{"height":"48231","round":0,"step":3}`},
		"a corrected entry replaces an invalid copy": {`{"height":"48231","round":0,"step":"3"}`, signed, signed},
		"a step that is a string is refused":         {"", `{"height":"48231","round":0,"step":"3"}`, ""},
		"an unknown step is refused":                 {"", `{"height":"48231","round":0,"step":4}`, ""},
		"a negative round is refused":                {"", `{"height":"48231","round":-1,"step":3}`, ""},
		"signbytes without a signature are refused":  {"", `{"height":"48231","round":0,"step":3,"signbytes":"0A"}`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := site(t)
			mustRun(t, c)
			if scene.volume != "" {
				write(t, signingStateFile(c.Home), scene.volume)
			}
			if scene.secret != "" {
				write(t, filepath.Join(c.SecretsDir, signingStateEntry), scene.secret)
			}
			before := read(t, signingStateFile(c.Home))
			_, err := run(t, c)
			if scene.want == "" {
				require.Equal(t, fault.Config, fault.CodeOf(err))
				require.Equal(t, before, read(t, signingStateFile(c.Home)))
				return
			}
			require.NoError(t, err)
			require.JSONEq(t, scene.want, string(read(t, signingStateFile(c.Home))))
		})
	}
}
