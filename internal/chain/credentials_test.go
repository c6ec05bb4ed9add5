package chain

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichURLsHaveCredentials(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		address      string
		has, mayHold bool
	}{
		"a password is one":                          {"https://ann:s3cret@example.com", true, true},
		"a user alone is one":                        {"https://s3cret@example.com/a.tar", true, true},
		"a signature is one":                         {"https://example.com/a.tar?sig=s3cret", true, true},
		"a bare query is one":                        {"https://example.com/a.tar?s3cret", true, true},
		"a switch does not hide a signature":         {"https://example.com/a.tar?raw=true&sig=1234", true, true},
		"a reference in the path hides no password":  {"https://ann:s3cret@example.com/{ROLLCALL_RPC_PATH}", true, true},
		"a reference in the path hides no signature": {"https://example.com/{ROLLCALL_RPC_PATH}?sig=s3cret", true, true},
		"a fragment marks a path as one":             {"https://example.com/s3cret/a.tar#private", true, true},
		"a path may be one":                          {"https://example.com/a.tar", false, true},
		"switches are none":                          {"https://example.com/a.tar?raw=true&dl=1", false, true},
		"a query that refers to its token has none":  {"https://example.com/a?format=lz4&token={ROLLCALL_RPC_TOKEN}", false, false},
		"a path that refers to its token has none":   {"https://example.com/{ROLLCALL_RPC_TOKEN}/a.tar#private", false, false},
		"a reference in place of the URL has none":   {"{ROLLCALL_RPC_SNAPSHOT}", false, false},
		"a host has none":                            {"https://example.com:443/", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.has, HasCredentials(c.address))
			require.Equal(t, c.mayHold, MayHoldCredentials(c.address))
			require.False(t, HasCredentials(WithoutCredentials(c.address)))
		})
	}
}
