package report

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"

	"github.com/cosmos/go-bip39"
	"github.com/stretchr/testify/require"
)

func TestSecretsAreRedactedInTextAndInJSON(t *testing.T) {
	t.Parallel()
	key := []byte("an example of thirty-two bytes..")
	mnemonic, err := bip39.NewMnemonic(key[:16])
	require.NoError(t, err)
	for text, want := range map[string]string{
		"dial https://ann:hunter2@rpc.example:443 failed":          "dial https://[redacted]@rpc.example:443 failed",
		"https://ann:hun/ter@2@rpc.example":                        "https://[redacted]",
		"https://rpc.example/v1/hunter2":                           "https://rpc.example/[redacted]",
		"https://rpc.example?a=b&key=hunter2":                      "https://rpc.example/[redacted]",
		"PASSWORD=hunter2 next":                                    "PASSWORD=[redacted] next",
		"Authorization: Bearer a.b.c":                              "Authorization: Bearer [redacted]",
		"value " + base64.StdEncoding.EncodeToString(key):          "value [redacted]",
		"key 0x" + hex.EncodeToString(key):                         "key 0x[redacted]",
		"the words " + mnemonic + ".":                              "the words [redacted].",
		strings.ToUpper(strings.ReplaceAll(mnemonic, " ", "\r\n")): "[redacted]",
		strings.ReplaceAll(mnemonic, " ", `\n`):                    "[redacted]",
		"a known value, opensesame":                                "a known value, [redacted]",
	} {
		r := redactor{"opensesame"}
		require.Equal(t, want, r.redactText(text))
		encoded, err := json.Marshal([]string{text})
		require.NoError(t, err)
		var got []string
		require.NoError(t, json.Unmarshal(r.redactJSON(encoded), &got))
		require.Equal(t, []string{want}, got)
	}
}

func TestDiagnosticTextIsKept(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"http://{pod}.validator.{namespace}:26657",
		"registry.example/rollcall@sha256:" + strings.Repeat("0a", 32),
		"cosmosvaloper1qqqsyqcyq5rqwzqfpg9scrgwpugpzysnzs23v9ccrydpk8qarc0jq 0A1B2C3D4E5F0A1B2C3D4E5F0A1B2C3D4E5F0A1B",
		"validator-5 did not become ready within 1m30s: the lock has token 7",
	} {
		require.Equal(t, text, redactor(nil).redactText(text))
	}
}

func TestQuotationsOfAValidatorsLogAreOmitted(t *testing.T) {
	t.Parallel()
	for _, before := range []string{
		"pod v-0, container node exited 1: ", "pod v-0, container node: CrashLoopBackOff: ",
		"container node has a full disk (volume data): ", "container node was killed after a failed startup probe: ",
	} {
		require.Equal(t, before+"[redacted]\nnext line", redactor(nil).redactText(before+"cannot log in: opensesame\nnext line"))
	}
}
