package yamltext_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/yamltext"
)

const limit = 10_000

func TestValuesAreReadAsWritten(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a: 0.333333333333333333":                 `{"a":0.333333333333333333}`,
		"a: [0.0000001, 9007199254740993]":        `{"a":[0.0000001,9007199254740993]}`,
		"a: 1234567890123456789012345":            `{"a":1234567890123456789012345}`,
		"a: [1e24, 1_000, +5, .5, 25e-3]":         `{"a":[1000000000000000000000000,1000,5,0.5,0.025]}`,
		"a: [0x1f, 010, '5', no, 2027-01-05]":     `{"a":["0x1f","010","5","no","2027-01-05"]}`,
		"a: [True, false, ~]":                     `{"a":[true,false,null]}`,
		"a: &x {b: 1, c: 2}\nd: {<<: *x, c: 3}":   `{"a":{"b":1,"c":2},"d":{"b":1,"c":3}}`,
		"\ufeff---\r\na: 1\r\n---\r\n# the end\n": `{"a":1}`,
		"\xff\xfea\x00:\x00 \x001\x00":            `{"a":1}`,
		"# nothing":                               `null`,
	} {
		value, err := yamltext.Decode([]byte(text), limit)
		require.NoError(t, err, text)
		got, err := json.Marshal(value)
		require.NoError(t, err)
		require.Equal(t, want, string(got), text)

		encoded, err := yamltext.Encode(value)
		require.NoError(t, err)
		again, err := yamltext.Decode(encoded, limit)
		require.NoError(t, err)
		require.Equal(t, value, again, "%s", encoded)
	}
}

func TestADocumentIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a: 1\n---\nb: 2":                     "line 2: a second document begins",
		"a: 1\nb: 2\na: 3":                    `line 3: key "a" is repeated`,
		"- a":                                 "line 1: the document is not a mapping",
		"a: {{account}}":                      "line 1: a key is not a name",
		"a: {<<: 1}":                          `"<<" must refer to a mapping`,
		"a: b: c":                             "mapping values are not allowed",
		"a: &x [*x]":                          "the nesting exceeds the limit of 100 levels",
		"a: " + strings.Repeat("x", limit):    "the document exceeds the limit of 10000 bytes",
		"a: " + nested(200):                   "the nesting exceeds the limit of 100 levels",
		aliased(strings.Repeat("x", 500), 50): "with its aliases expanded, the document exceeds the limit of 10000 bytes",
	} {
		_, err := yamltext.Decode([]byte(text), limit)
		require.ErrorContains(t, err, want)
	}
}

func nested(levels int) string { return strings.Repeat("[", levels) + strings.Repeat("]", levels) }

func aliased(value string, times int) string {
	return "a: &x " + value + "\nb: [" + strings.Repeat("*x,", times) + "]"
}
