package cometbft

import (
	"crypto/ed25519"
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const keyText = "o50WkEuRX0G2vuU8u5ge9EckHYf5+h0FPeCB83QRW88="

func key(t testing.TB) ed25519.PublicKey {
	t.Helper()
	raw, err := base64.StdEncoding.DecodeString(keyText)
	require.NoError(t, err)
	return raw
}

func TestAnUpdateIsWrittenAsTheApplicationReadsIt(t *testing.T) {
	t.Parallel()
	k := key(t)
	require.Equal(t, "val=ed25519!"+keyText+"!7", string(updateTx(k, 7, 0)))
	require.Equal(t, "val=ed25519!"+keyText+"!007", string(updateTx(k, 7, 2)), "zeros make it another transaction")
	require.True(t, isUpdateOf(updateTx(k, 0, 3), k))
	other := append(ed25519.PublicKey(nil), k...)
	other[0]++
	require.False(t, isUpdateOf(updateTx(other, 1, 0), k))
	require.False(t, isUpdateOf([]byte("a=b"), k))
	require.False(t, isUpdateOf([]byte("val=ed25519!%%%!1"), k))
}

func TestPowersAreReadWithAndWithoutTheUnit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{"1": 1, "100power": 100, " 7 ": 7} {
		got, err := parsePower(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"", "0", "-1", "1.5", "100stake", "9999999999999999999"} {
		_, err := parsePower(text)
		require.True(t, fault.HasCode(err, fault.Config), "%q: %v", text, err)
	}
}

func TestOptionsThatCantBeRightAreNamed(t *testing.T) {
	t.Parallel()
	for option, value := range map[string]string{"haltAfter": "soon", "denom": "stake"} {
		_, err := New(map[string]string{option: value}, "c", []chain.Endpoint{"http://a:1"})
		require.True(t, fault.HasCode(err, fault.Config), "%v", err)
		require.ErrorContains(t, err, option)
	}
}

func FuzzUpdates(f *testing.F) {
	f.Add([]byte{}, "1")
	f.Add([]byte("\x26\x0a\x22\x0a\x20aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\x10\x64"), "100power")
	f.Add([]byte("val=ed25519!!!"), "")
	f.Fuzz(func(t *testing.T, raw []byte, amount string) {
		if k, power, err := parseUpdate(raw); err == nil && power != 0 {
			require.Len(t, k, ed25519.PublicKeySize)
			require.Positive(t, power)
		}
		if power, err := parsePower(amount); err == nil {
			require.Positive(t, power)
		}
		isUpdateOf(raw, key(t))
	})
}
