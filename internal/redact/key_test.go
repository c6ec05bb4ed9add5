package redact_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/redact"
)

func TestWhichContentHasAKey(t *testing.T) {
	t.Parallel()
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	compress := func(text string) string {
		var out bytes.Buffer
		archive := gzip.NewWriter(&out)
		_, err := archive.Write([]byte(text))
		require.NoError(t, err)
		require.NoError(t, archive.Close())
		return out.String()
	}
	public, hex := `{"type": "tendermint/PubKeyEd25519", "value": "`+encode(strings.Repeat("p", 32))+`"}`, strings.Repeat("ab", 32)
	keyFile := `{"pub_key": ` + public + `, "priv_key": {"type": "tendermint/PrivKeyEd25519", "value": "` + encode(strings.Repeat("s", 64)) + `"}}`
	mnemonic := strings.Repeat("abandon ", 11) + "about"
	for _, c := range []struct {
		name, content string
		hasKey        bool
	}{
		{"priv_validator_key.json", keyFile, true},
		{"start.sh", "cat > key.json <<END\n" + keyFile + "\nEND", true},
		{"file", encode(keyFile), true},
		{"file.gz", compress(keyFile), true},
		{"file", encode(compress(keyFile)), true},
		{"WORDS", mnemonic, true},
		{"start.sh", `echo "` + mnemonic + `" | chaind keys add operator --recover`, true},
		{"tls.pem", "-----BEGIN EC PRIVATE KEY-----", true},
		{"operator.txt", "-----BEGIN TENDERMINT PRIVATE KEY-----", true},
		{"OPERATOR_KEY", "0x" + hex + "\n", true},

		{"TRUST_HASH", hex, false},
		{"PUBLIC_KEY", encode(strings.Repeat("p", 32)), false},
		{"genesis.json", `{"validators": [{"pub_key": ` + public + `}], "app_hash": "` + hex + `"}`, false},
		{"config.toml", "priv_validator_key_file = \"config/priv_validator_key.json\"\nnode_key_file = \"config/node_key.json\"\ntrust_hash = \"" + hex + `"`, false},
		{"notes", "this is what you can do when the node does not start after an upgrade", false},
	} {
		require.Equal(t, c.hasKey, redact.HasKey(c.name, []byte(c.content)), "%s: %q", c.name, c.content)
	}
}
