package node

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// provenSite is a pod whose volume has followed its chain with the ConfigMap's settings.
func provenSite(t *testing.T) Config {
	t.Helper()
	c := site(t)
	first, err := c.chooseSettings(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	require.NoError(t, first.recordSuccess(time.Second))
	return c
}

func TestTheNextStartInAPodUsesTheSettingsThatWorked(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct{ settings, cause string }{
		"the daemon exits":     {"rate = 2.0\n", "testd exited with code 42: Error: bad rate"},
		"the TOML is not TOML": {"rate 2.0\n", "entry app.toml, line 1: invalid TOML"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := provenSite(t)
			write(t, c.Home+"/last-words", "Error: bad rate\nUsage: testd start")
			mustRun(t, c) // a failure with unchanged settings keeps the daemon's exit code
			write(t, c.SettingsDir+"/app.toml", scene.settings)
			requireBlamed := func(c Config) {
				_, err := run(t, c)
				require.EqualValues(t, 78, fault.CodeOf(err))
				require.ErrorContains(t, err, scene.cause)
			}
			requireBlamed(c)

			newPod := c
			newPod.MemoryDir = t.TempDir()
			requireBlamed(newPod)

			mustRun(t, c)
			require.InDelta(t, 1.0, settings(t, c.Home, "saw-app.toml")["rate"], 0)
			requireBlamed(c) // the working settings failed too, so the new ones get another try

			write(t, c.SettingsDir+"/app.toml", "rate = 3.0\n")
			_, err := run(t, c)
			require.EqualValues(t, nodeapi.ExitCodeBadSettings, fault.CodeOf(err))
			require.InDelta(t, 3.0, settings(t, c.Home, "saw-app.toml")["rate"], 0, "a corrected ConfigMap is tried in the same pod")
		})
	}
}

func TestSettingsAreNotBlamedForOtherFailures(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"an upgrade halt":      `panic: UPGRADE "v2" NEEDED at height: 108: `,
		"a binary too new":     `Error: error during handshake: BINARY UPDATED BEFORE TRIGGER! UPGRADE "v2" - in binary but not executed on chain`,
		"a binary too old":     `Error: wrong app version 0, upgrade handler is missing for v2 upgrade plan`,
		"a planned halt":       `Error: error on replay: halt per configuration height 108 time 0`,
		"a signer that is off": `Error: error with private validator socket client: can't get pubkey: endpoint connection timed out`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := provenSite(t)
			takeKey(t, c)
			write(t, c.SettingsDir+"/app.toml", "rate = 2.0\n")
			write(t, c.Home+"/last-words", line)
			mustRun(t, c)
			require.NoFileExists(t, c.rejectedSettingsFile())
		})
	}
}

func TestDamagedSavedSettingsDoNotStopAValidator(t *testing.T) {
	t.Parallel()
	c := provenSite(t)
	require.NoError(t, os.Truncate(c.lastGoodSettingsFile(), 5))
	write(t, c.SettingsDir+"/app.toml", "rate = 2.0\n")
	mustRun(t, c)
}
