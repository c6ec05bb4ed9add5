package node

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEveryPartOfALongLogReportsTheKey(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	s := &outputStream{destination: &log, scanner: &logScanner{}, report: keyReport{log: slog.New(slog.NewJSONHandler(&log, nil)), loggedAt: time.Now()}}
	for range 400 {
		fmt.Fprint(s, "INF ")
		fmt.Fprintln(s, strings.Repeat("x", 1000))
	}
	for part := range strings.SplitSeq(log.String(), `"remoteSigner":false}`+"\n") {
		require.Less(t, len(part), 128<<10)
		require.True(t, strings.HasPrefix(part, "INF x"), "no line is split")
	}
}
