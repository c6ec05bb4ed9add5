package node

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
)

func TestADaemonThatHasMissedItsSignerIsStopped(t *testing.T) {
	t.Parallel()
	const (
		waits    = "INF SignerListener: Blocking for connection module=privval"
		expires  = `ERR SignerListener: Error accepting connection err="accept tcp [::]:26659: i/o timeout" failures=1`
		ping     = "ERR SignerListener: Ping timeout module=privval"
		connects = "INF SignerListener: Connected module=privval"
	)
	for name, c := range map[string]struct {
		log     []string
		startup time.Duration
		stopped bool
	}{
		"no signer":                       {log: []string{waits, ping}, stopped: true},
		"a late signer":                   {log: []string{waits, expires, connects}, stopped: true},
		"the wait continues":              {log: []string{waits}},
		"a signer leaves during a replay": {log: []string{waits, connects, waits, ping}},
		"the log hides connections":       {log: []string{ping}},
		"a node that has started":         {log: []string{waits, ping}, startup: time.Second},
	} {
		m := &monitor{usesRemoteSigner: true, log: discardLogger, progress: progress{startupTime: c.startup}}
		for _, line := range c.log {
			m.output.scan(line)
		}
		ctx, cancel := context.WithTimeout(t.Context(), monitorInterval)
		stopped := false
		m.run(ctx, func() { stopped = true })
		cancel()
		require.Equal(t, c.stopped, stopped, name)
		require.Equal(t, c.stopped, m.output.symptoms().kind == nodelog.SignerMissing, name)
		require.NoError(t, m.failure, "the chain data is not to blame")
	}
}
