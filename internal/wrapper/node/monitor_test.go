package node

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
)

func TestTheMonitorsVerdicts(t *testing.T) {
	t.Parallel()
	at := func(height int64, catchingUp bool) *chains.Node {
		return &chains.Node{Height: height, CatchingUp: catchingUp}
	}
	advancing := func(second int64) int64 { return 1000 + second }
	halted := func(int64) int64 { return 1000 }
	silent := func(int64) *chains.Node { return nil }
	frozen := func(int64) *chains.Node { return at(1000, false) }
	for name, scene := range map[string]struct {
		own          func(second int64) *chains.Node
		head         func(second int64) int64
		log          string
		usualStartup time.Duration
		// stoppedAt is the second at which the node is stopped; 0 if it runs on.
		stoppedAt       int64
		proven, unready bool
	}{
		"a node that follows its peers is proven":     {own: func(s int64) *chains.Node { return at(999+s, false) }, head: advancing, proven: true},
		"a node without peers is judged alone":        {own: func(s int64) *chains.Node { return at(999+s, false) }, head: func(int64) int64 { return 0 }, proven: true},
		"a chain without a quorum decides nothing":    {own: frozen, head: halted},
		"a frozen node is stopped":                    {own: frozen, head: advancing, stoppedAt: 22, unready: true},
		"a node that falls behind is stopped":         {own: func(s int64) *chains.Node { return at(1000+s/5, false) }, head: advancing, stoppedAt: 22, unready: true},
		"so is one that falls behind after 5 blocks":  {own: func(s int64) *chains.Node { return at(1000+min(s, 5), false) }, head: advancing, stoppedAt: 27, unready: true},
		"a slow block sync continues":                 {own: func(s int64) *chains.Node { return at(10+s/10, true) }, head: advancing, unready: true},
		"a node that gains on its peers continues":    {own: func(s int64) *chains.Node { return at(500+2*s, false) }, head: advancing, unready: true},
		"so does one whose peers answer late":         {own: func(s int64) *chains.Node { return at(500+2*s, false) }, head: func(s int64) int64 { return min(s, 1) * advancing(s) }, unready: true},
		"a node that never answers is stopped":        {own: silent, head: advancing, usualStartup: 2 * time.Second, stoppedAt: 28},
		"a node that always loads for long continues": {own: silent, head: advancing, usualStartup: time.Minute},
		"a migration continues":                       {own: silent, head: advancing, log: `INF applying upgrade "v2" at height: 1000`},
		"failed consensus is not ready":               {own: frozen, head: halted, log: `ERR CONSENSUS FAILURE!!! err="wrong Block.Header.AppHash"`, unready: true},
		"a halt for an upgrade stays ready":           {own: frozen, head: halted, log: `ERR CONSENSUS FAILURE!!! err="UPGRADE \"v2\" NEEDED at height: 1000: "`},
		"a missed upgrade is not the settings' fault": {own: frozen, head: advancing, log: `ERR CONSENSUS FAILURE!!! err="UPGRADE \"v2\" NEEDED at height: 1000: "`, unready: true},
		"a halt-height on this node alone is stopped": {own: frozen, head: advancing, log: `ERR CONSENSUS FAILURE!!! err="halt per configuration height 1000 time 0"`, stoppedAt: 22, unready: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := time.Unix(0, 0)
			m := &monitor{
				settings: settingsTrial{config: Config{Home: t.TempDir()}, hasChanged: true}, log: slog.New(slog.DiscardHandler),
				progress: progress{startedAt: start, previousStartupTime: scene.usualStartup},
			}
			m.output.scan(scene.log)
			var stoppedAt int64
			for second := int64(0); second < 120 && stoppedAt == 0; second++ {
				m.peerHeight = scene.head(second)
				if m.addSample(sample{takenAt: start.Add(time.Duration(second) * time.Second), status: scene.own(second)}, m.output.symptoms()) {
					stoppedAt = second
				}
			}
			require.Equal(t, scene.stoppedAt, stoppedAt)
			require.Equal(t, stoppedAt > 0, m.settingsFailure(exitStatus{signaled: true}) != "")
			require.Equal(t, scene.unready, m.unreadyReason() != "")
			_, saved := loadSettings(m.settings.config.lastGoodSettingsFile(), m.log)
			require.Equal(t, scene.proven, saved)
		})
	}
}

func TestTheCauseIsFoundAmongStackTraces(t *testing.T) {
	t.Parallel()
	trace := strings.Repeat("goroutine 1 [running]:\n\tmain.go:12\n", 200)
	for name, scene := range map[string]struct{ log, want string }{
		"a panic":          {"INF starting\npanic: no space left on device\n" + trace, "panic: no space left on device"},
		"an error":         {"Error: failed to start PEX\nUsage:\n  testd start\n", "Error: failed to start PEX"},
		"any other output": {"INF starting\nunknown flag: --x\n\n", "unknown flag: --x"},
		"an error before the lines of the shutdown": {
			"testd: failed to start PEX\n" + `{"level":"info","message":"Closing snapshots/metadata.db"}` + "\n3:04PM INF stopped\n", "testd: failed to start PEX",
		},
		"an upgrade in a colored log": {
			"\x1b[31mERR\x1b[0m CONSENSUS FAILURE!!! err=\"UPGRADE \\\"v2\\\" NEEDED at height: 108: \" \x1b[36mstack=\x1b[0m\"" + strings.Repeat("frame ", 2000) + "\"\npanic: later\n" + trace,
			`ERR CONSENSUS FAILURE!!! err="UPGRADE "v2" NEEDED at height: 108: "`,
		},
		"a cause late in its line": {strings.Repeat("x", 2000) + " BINARY UPDATED BEFORE TRIGGER!\n" + trace, "BINARY UPDATED BEFORE TRIGGER!"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var passedOn strings.Builder
			s := &outputStream{destination: &passedOn, scanner: &logScanner{}}
			_, err := io.CopyBuffer(s, struct{ io.Reader }{strings.NewReader(scene.log)}, make([]byte, 7))
			require.NoError(t, err)
			require.Equal(t, scene.want, s.scanner.symptoms().likelyCause())
			require.Equal(t, scene.log, passedOn.String())
		})
	}
}
