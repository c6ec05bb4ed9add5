package cli

import (
	"context"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestThePortOfTheBoard(t *testing.T) {
	t.Parallel()
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = taken.Close() })
	_, text, err := net.SplitHostPort(taken.Addr().String())
	require.NoError(t, err)
	port, err := strconv.Atoi(text)
	require.NoError(t, err)

	var said strings.Builder
	l, err := listenForBoard(t.Context(), port, false, &said)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	require.NotEqual(t, taken.Addr().String(), l.Addr().String())
	require.Contains(t, said.String(), "port "+text+" is in use")

	for _, asked := range []int{port, 70000} {
		_, err = listenForBoard(context.Background(), asked, true, io.Discard)
		require.Equal(t, fault.Config, fault.CodeOf(err), "%d: %v", asked, err)
	}
}
