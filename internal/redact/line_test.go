package redact

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAQuotedLineIsBoundedTextWithoutSecrets(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat(".", MaxLineLength-20)
	for text, want := range map[string]string{
		"a\x1b[2J\rb\x00c\u202ed\u009be\n":          "a b c d e",
		"+ export VAULT_TOKEN=hunter2 A=b":          "+ export VAULT_TOKEN=[redacted] A=b",
		`password = "open sesame" is wrong`:         "password = [redacted] is wrong",
		`{"client_secret":"hunter2"}`:               `{"client_secret":[redacted]}`,
		"fetch --password hunter2 failed":           "fetch --password [redacted] failed",
		"Authorization: Basic YTpi":                 "Authorization: Basic [redacted]",
		"dial postgres://ann:hunter2@db:5432":       "dial postgres://[redacted]@db:5432",
		fmt.Sprintf("bad key %d", make([]byte, 32)): "bad key [redacted]",
		padding + strings.Repeat("0a", 32):          padding + Placeholder,
		strings.Repeat("é", MaxLineLength):          strings.Repeat("é", MaxLineLength/2) + "...",
		"unexpected token: }":                       "unexpected token: }",
	} {
		require.Equal(t, want, Line(text))
	}
}
