package sandbox

import (
	"net"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUplinkRoutesAndDelaysPackets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := &Uplink{Socket: filepath.Join(dir, "a"), Peers: map[string][]netip.Prefix{
		filepath.Join(dir, "b"):    {netip.MustParsePrefix("10.98.0.0/16")},
		filepath.Join(dir, "down"): {netip.MustParsePrefix("10.99.0.0/16")},
	}}
	fakeDevice := func(u *Uplink) net.Conn {
		kernel, device := net.Pipe()
		t.Cleanup(func() { kernel.Close() })
		require.NoError(t, kernel.SetDeadline(time.Now().Add(time.Minute)))
		require.NoError(t, u.serve(t.Context(), device))
		return kernel
	}
	to := func(network byte) []byte { return []byte{0: 0x45, 16: 10, 17: network, 19: 1} }
	inA, inB := fakeDevice(a), fakeDevice(&Uplink{Socket: filepath.Join(dir, "b")})

	const delay = 20 * time.Millisecond
	a.SetDelay(delay)
	sent := time.Now()
	for _, p := range [][]byte{{0x45}, to(99), to(100), to(98)} {
		_, err := inA.Write(p)
		require.NoError(t, err)
	}
	got := make([]byte, maxPacket)
	n, err := inB.Read(got)
	require.NoError(t, err)
	require.Equal(t, to(98), got[:n])
	require.GreaterOrEqual(t, time.Since(sent), delay)
}
