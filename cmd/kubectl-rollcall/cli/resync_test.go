package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

func TestResyncAsksBeforeItDeletesData(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		values operation.Values
		answer string
		want   fault.Code
		asks   bool
	}{
		"confirmed":               {operation.Values{"snapshot": "https://ann:secret@example.com/a.tar?token=secret"}, "Yes\r\n", fault.OK, true},
		"declined":                {operation.Values{}, "no\n", fault.Refused, true},
		"in a script":             {operation.Values{}, "", fault.Config, true},
		"with --yes":              {operation.Values{operation.ParamYes: "true"}, "", fault.OK, false},
		"with --keep-old":         {operation.Values{operation.ParamKeepOld: "true"}, "", fault.OK, false},
		"a local file":            {operation.Values{"snapshot": "/tmp/secret.tar"}, "yes\n", fault.Config, false},
		"a digest without a file": {operation.Values{"sha256": strings.Repeat("a", 64)}, "yes\n", fault.Config, false},
		"a short digest":          {operation.Values{"snapshot": "https://example.com/a.tar", "sha256": "abc"}, "yes\n", fault.Config, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var prompt strings.Builder
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetIn(strings.NewReader(c.answer))
			cmd.SetErr(&prompt)
			require.Equal(t, c.want, fault.CodeOf(confirmResync(cmd, "validator-2", c.values)))
			require.Equal(t, c.asks, strings.Contains(prompt.String(), "deletes the chain data of validator-2"))
			require.NotContains(t, prompt.String(), "secret")
		})
	}
}
