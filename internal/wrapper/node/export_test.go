package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
)

func TestOnlyAHaltedNodeServesItsData(t *testing.T) {
	t.Parallel()
	home, now := t.TempDir(), time.Now()
	require.NoError(t, os.MkdirAll(home+"/data/state.db", 0o700))
	write(t, home+"/data/state.db/1", "the state")
	for own, want := range map[*chains.Node]int{
		nil:                         http.StatusConflict,
		{Height: 9, BlockTime: now}: http.StatusConflict,
		{Height: 9, BlockTime: now.Add(-time.Minute), CatchingUp: true}: http.StatusConflict,
		{Height: 9, BlockTime: now.Add(-time.Minute)}:                   http.StatusOK,
	} {
		s := httptest.NewServer(serveData(&monitor{settings: settingsTrial{config: Config{Home: home}}, log: discardLogger, progress: progress{latest: sample{takenAt: now, status: own}}}))
		t.Cleanup(s.Close)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, http.NoBody)
		require.NoError(t, err)
		answer, err := s.Client().Do(request)
		require.NoError(t, err)
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, answer.Body.Close())
		require.NoError(t, err)
		require.Equal(t, want, answer.StatusCode)
		require.Equal(t, want == http.StatusOK, strings.Contains(string(body), "the state"))
	}
}
