package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAProbeSucceedsIfTheNodeCatchesUpMeanwhile(t *testing.T) {
	t.Parallel()
	synced, err := os.ReadFile("../../chain/comet/testdata/status.json")
	require.NoError(t, err)
	var asked atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		status := string(synced)
		if !asked.Swap(true) {
			status = strings.Replace(status, `"catching_up":false`, `"catching_up":true`, 1)
		}
		_, _ = io.WriteString(w, status)
	}))
	defer node.Close()
	w := httptest.NewRecorder()
	readinessHandler(&monitor{rpc: rpcEndpointOf(node.URL)}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", http.NoBody))
	require.Equal(t, http.StatusOK, w.Code, w.Body)
}
