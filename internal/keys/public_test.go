package keys_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// publicOf is the public half of keyFile's key, in base64.
func publicOf(seed byte) string {
	public := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)).Public().(ed25519.PublicKey)
	return base64.StdEncoding.EncodeToString(public)
}

func TestAPublicHalfIsEnough(t *testing.T) {
	t.Parallel()
	comet := fmt.Sprintf(`{"type":"tendermint/PubKeyEd25519","value":%q}`, publicOf(1))
	for name, entry := range map[string]string{
		"CometBFT's form":               comet,
		"the SDK's form":                fmt.Sprintf(`{"@type":"/cosmos.crypto.ed25519.PubKey","key":%q}`, publicOf(1)),
		"saved by Windows":              "\ufeff" + comet + "\r\n",
		"UTF-16 of Windows":             saved(binary.LittleEndian, "\ufeff"+comet),
		"validator_info of a node":      fmt.Sprintf(`{"address":"C0FFEE","pub_key":%s,"voting_power":"100"}`, comet),
		"all that a node's status says": fmt.Sprintf(`{"jsonrpc":"2.0","id":-1,"result":{"node_info":{"id":"x"},"validator_info":{"pub_key":%s}}}`, comet),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v, err := keys.Load(map[string][]byte{entryP: []byte(entry), entryO: []byte(words12)}, source, 4, entries)
			require.NoError(t, err)
			require.True(t, v.HasRemoteSigner)
			require.Equal(t, publicOf(1), base64.StdEncoding.EncodeToString(v.Consensus))
		})
	}
	for _, beside := range []string{comet, "", publicOf(2), "notes"} {
		v, err := keys.Load(map[string][]byte{entryC: keyFile(1, nil), entryP: []byte(beside), entryO: []byte(words12)}, source, 4, entries)
		require.NoError(t, err, "%q beside the key itself says nothing", beside)
		require.False(t, v.HasRemoteSigner, "the node has the key")
	}
}

func TestBadPublicHalves(t *testing.T) {
	t.Parallel()
	const form = `; store the validator's own priv_validator_key.json and operator.mnemonic in the Secret`
	seed := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, ed25519.SeedSize))
	for name, c := range map[string]struct {
		consensus []byte
		public    string
		want      string
	}{
		"nothing at all": {nil, "", "entry priv_validator_key.json: missing; store the validator's own priv_validator_key.json and operator.mnemonic in the Secret; " +
			"if a remote signer holds the consensus key, use pub_validator_key.json instead of priv_validator_key.json"},
		"bare base64": {nil, seed, `entry pub_validator_key.json: not a public key: provide the JSON from validator_info.pub_key in a node's /status: ` +
			`{"type":"tendermint/PubKeyEd25519","value":"..."}` + form},
		"a quoted value": {nil, `"` + seed + `"`, "provide the JSON from validator_info.pub_key"},
		"encoded twice":  {nil, base64.StdEncoding.EncodeToString([]byte(`{"type":"tendermint/PubKeyEd25519","value":"` + publicOf(1) + `"}`)), "the content is base64-encoded twice"},
		"a whole key file": {nil, string(keyFile(1, nil)),
			"entry pub_validator_key.json: not a public key: the content includes the private key; keep only the value of pub_key" + form},
		"the private half": {nil, `{"type":"tendermint/PrivKeyEd25519","value":"` + secretOf(1) + `"}`, "the content is a private key; provide the public key"},
		"another type":     {nil, `{"type":"tendermint/PubKeySecp256k1","value":"` + seed + `"}`, "the type is tendermint/PubKeySecp256k1, but only ed25519 keys are supported"},
		"no type":          {nil, `{"value":"` + seed + `"}`, "the type is missing"},
		"too short":        {nil, `{"type":"tendermint/PubKeyEd25519","value":"aHVudGVyMg=="}`, "the value has 7 bytes instead of 32"},
		"two keys": {keyFile(1, nil), `{"type":"tendermint/PubKeyEd25519","value":"` + publicOf(2) + `"}`,
			"entry priv_validator_key.json: holds a different key than entry pub_validator_key.json; remove the entry that is not the validator's key" + form},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := map[string][]byte{entryO: []byte(words12)}
			if c.consensus != nil {
				data[entryC] = c.consensus
			}
			if c.public != "" {
				data[entryP] = []byte(c.public)
			}
			_, err := keys.Load(data, source, 4, entries)
			require.True(t, fault.HasCode(err, fault.Config), "%v", err)
			require.ErrorContains(t, err, source+" entry ")
			require.ErrorContains(t, err, c.want)
			for _, secret := range []string{seed, secretOf(1), "aHVudGVy", publicOf(1), publicOf(2)} {
				require.NotContains(t, err.Error(), secret)
			}
		})
	}
}

func FuzzParsePublic(f *testing.F) {
	f.Add([]byte(`{"type":"tendermint/PubKeyEd25519","value":"` + publicOf(1) + `"}`))
	f.Add([]byte(`{"result":{"validator_info":{"pub_key":null}}}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		pub, err := keys.ParsePublic(raw)
		if err == nil && len(pub) != ed25519.PublicKeySize {
			t.Fatalf("a key of %d bytes", len(pub))
		}
	})
}
