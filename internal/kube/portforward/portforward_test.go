package portforward

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"
)

// readFrom returns what a connection reads from a fake kubelet that sends some messages.
func readFrom(t *testing.T, messages ...string) (string, error) {
	t.Helper()
	kubelet := httptest.NewServer(websocket.Server{Handler: func(ws *websocket.Conn) {
		defer func() { _ = ws.Close() }()
		for _, message := range append([]string{"\x00\x21\x68", "\x01\x21\x68"}, messages...) {
			_ = websocket.Message.Send(ws, []byte(message))
		}
	}})
	t.Cleanup(kubelet.Close)
	address, err := url.Parse(kubelet.URL)
	require.NoError(t, err)
	c, err := Dial(t.Context(), kubelet.Client().Transport, address)
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	got, err := io.ReadAll(c)
	return string(got), err
}

func TestWhatAConnectionReads(t *testing.T) {
	t.Parallel()
	got, err := readFrom(t, "\x00a", "", "\x02other", "\x00b")
	require.NoError(t, err)
	require.Equal(t, "ab", got)
	_, err = readFrom(t, "\x01refused")
	require.EqualError(t, err, "refused")
	_, err = readFrom(t, "\x00"+strings.Repeat("x", 2*maxMessageBytes))
	require.ErrorContains(t, err, "too big")
}

func TestOnlyAForbiddenHandshakeIsAMissingPermission(t *testing.T) {
	t.Parallel()
	dial := func(status int) error {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer server.Close()
		address, err := url.Parse(server.URL)
		require.NoError(t, err)
		_, err = Dial(t.Context(), server.Client().Transport, address)
		return err
	}
	require.ErrorIs(t, dial(http.StatusForbidden), ErrForbidden)
	for _, status := range []int{http.StatusUnauthorized, http.StatusNotFound, http.StatusBadGateway} {
		err := dial(status)
		require.ErrorContains(t, err, http.StatusText(status))
		require.NotErrorIs(t, err, ErrForbidden)
	}
}
