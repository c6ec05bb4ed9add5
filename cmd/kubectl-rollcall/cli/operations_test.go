package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

func TestEveryOperationHasACommandWithItsFlags(t *testing.T) {
	t.Parallel()
	for _, op := range operation.All {
		cmd, _, err := Command().Find([]string{op.Command.Name})
		require.NoError(t, err, op.Name)
		require.Equal(t, op.Command.Name, cmd.Name())
		require.Contains(t, cmd.Long, op.Description)
		for _, p := range op.Parameters() {
			for _, flag := range op.Flags(p) {
				require.NotNil(t, cmd.Flags().Lookup(strings.TrimPrefix(flag, "--")), "%s %s", op.Name, flag)
			}
		}
	}
}

func TestFlagsBecomeParameters(t *testing.T) {
	t.Parallel()
	for line, c := range map[string]struct {
		values    operation.Values
		requested []string
	}{
		"scale-up": {operation.Values{"lockWait": "10m0s"}, nil},
		"upgrade --height=70 --ready-timeout=90s": {operation.Values{"lockWait": "10m0s", "height": "70", "readyTimeout": "1m30s"}, []string{"height", "readyTimeout"}},
		"roll --no-rollback --lock-wait=0":        {operation.Values{"lockWait": "0s", "atOnce": "1", "noRollback": "true"}, []string{"noRollback", "lockWait"}},
		"roll --no-rollback=false":                {operation.Values{"lockWait": "10m0s", "atOnce": "1", "noRollback": "false"}, nil},
		"handover --in --floor=9":                 {operation.Values{"lockWait": "10m0s", "oldIsStopped": "false", "side": "in", "floor": "9"}, []string{"side", "floor"}},
		"handover --out=false --dry-run":          {operation.Values{"lockWait": "10m0s", "oldIsStopped": "false", "dryRun": "true"}, []string{"dryRun"}},
	} {
		words := strings.Fields(line)
		cmd, op := &cobra.Command{}, operation.Get(words[0])
		flags := addRunFlags(cmd, op)
		require.NoError(t, cmd.ParseFlags(words[1:]), line)
		require.Equal(t, c.values, flags.values(), line)
		require.Equal(t, c.requested, explicitParameters(cmd, op, flags.values()), line)
	}
}

func TestACommandChecksItsArgumentsAndFlags(t *testing.T) {
	t.Parallel()
	for line, valid := range map[string]bool{
		"scale 5": true, "scale": false, "scale 5 6": false,
		"remove a b": true, "remove": false,
		"roll": true, "roll a b": true,
		"upgrade": true, "upgrade a b": false,
		"rotate a": true, "rotate a b": false,
		"handover a --in --floor=9": true, "handover a --in --out": false, "handover a --out --floor=9": false,
	} {
		cmd, args, err := Command().Find(strings.Fields(line))
		require.NoError(t, err, line)
		require.NoError(t, cmd.ParseFlags(args), line)
		require.Equal(t, valid, cmd.ValidateArgs(cmd.Flags().Args()) == nil && cmd.ValidateFlagGroups() == nil, line)
	}
}
