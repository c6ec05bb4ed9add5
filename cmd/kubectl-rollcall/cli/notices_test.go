package cli

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePluginsOwnLogReadsLikeItsOtherMessages(t *testing.T) {
	var out strings.Builder
	log := slog.New(&noticeHandler{out: &out}).With("step", "status")
	log.Debug("hidden")
	log.Info("took over the lock", "id", "demo-7")
	log.Warn("member cluster is not responding", "cluster", "c", "error", errors.New("no route\nno response"))
	require.Equal(t, "took over the lock (id demo-7)\nwarning: member cluster is not responding (cluster c): no route; no response\n", out.String())
}
