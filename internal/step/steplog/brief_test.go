package steplog

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABriefLogKeepsChangesLongWaitsAndWarnings(t *testing.T) {
	t.Parallel()
	entry := func(level, step, message string) string {
		return `{"level":"` + level + `","step":"` + step + `","msg":"` + message + `"}` + "\n"
	}
	log := entry("INFO", "acquire-lock", "scale-up to 5 validators started by admin (Job a, token 5)") +
		entry("INFO", "load-keys", "keys of 5 validators are valid") +
		entry("INFO", "load-keys", "validator-1 now has consensus key A") +
		"Plan: scale-up\nPlacement: all scheduled validators share Kubernetes node a\nVALIDATOR    STATE  ACTION\nvalidator-4  Unstaked  stake\n" +
		entry("INFO", "plan", "scale-up from 4 to 5: 1 pod to start, 1 transaction in 1 batch, 0 pods to stop") +
		"Text after the table\n" + waitEntry("a block", "2s") + waitEntry("a vote", "12s") +
		entry("INFO", "stake", "sending a transaction for validator-4") + entry("INFO", "stake", "validator-4 staked") +
		entry("WARN", "release-lock", "lock released late") + entry("INFO", "release-lock", "lock released (token 5)")
	var out bytes.Buffer
	printer := printerTo(&out, 0)
	printer.Brief = true
	require.False(t, printer.Print(strings.NewReader(log), "main"))
	require.Equal(t, `  load-keys        validator-1 now has consensus key A
Plan: scale-up
Text after the table
  stake            waiting (a vote)
  stake            validator-4 staked
  release-lock     lock released late
`, out.String())
	require.True(t, printer.IsInReleaseStep())
}
