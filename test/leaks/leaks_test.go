package leaks

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

func TestAKeyIsFoundHoweverItIsWritten(t *testing.T) {
	t.Parallel()
	data, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	forms := Forms("validator-0", data)
	var file struct {
		Key struct{ Value []byte } `json:"priv_key"`
	}
	require.NoError(t, json.Unmarshal(data["priv_validator_key.json"], &file))
	words := strings.Fields(string(data["operator.mnemonic"]))
	for what, text := range map[string]string{
		"the file itself":      string(data["priv_validator_key.json"]),
		"a Secret's own form":  base64.StdEncoding.EncodeToString(data["priv_validator_key.json"]),
		"the key in hex":       "key=" + strings.ToUpper(hex.EncodeToString(file.Key.Value)),
		"a part of the words":  "... " + strings.Join(words[3:9], " "),
		"a node's key in JSON": string(data["node_key.json"]),
	} {
		require.NotEmpty(t, Find(map[string]string{"a log": text}, "", forms), what)
	}
	require.Empty(t, Find(map[string]string{"a log": "validator-0 signs with " + base64.StdEncoding.EncodeToString(file.Key.Value[32:])}, "", forms), "the public half may show")
	require.Empty(t, Find(map[string]string{"a log": string(data["node_key.json"])}, "an event", forms), "only where it is looked for")
	require.Empty(t, Forms("validator-0", map[string][]byte{"priv_validator_key.json": []byte("{}")}))
}
