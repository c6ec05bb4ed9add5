package sandbox

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/proc"
)

// UplinkDevice carries the traffic between clusters.
const UplinkDevice = "uplink0"

const (
	maxPacket   = 1500
	ipv4Header  = 20
	queueLength = 4096
)

// Uplink passes IP packets between a TUN device and the Unix sockets of other clusters. Unlike a
// bridge, it needs nothing that outlives a cluster, and it delays packets on kernels without netem.
type Uplink struct {
	// Socket is the path at which this cluster receives packets.
	Socket string
	// Peers has the address ranges of the other clusters, by their sockets. They need not run.
	Peers map[string][]netip.Prefix

	delay atomic.Int64
}

type packet struct {
	data []byte
	due  time.Time
}

// SetDelay holds back every packet that leaves the cluster.
func (u *Uplink) SetDelay(d time.Duration) { u.delay.Store(int64(d)) }

// Open creates the device with an address and the routes to the peers, and serves it until ctx ends.
func (u *Uplink) Open(ctx context.Context, table *proc.Table, ip, address string) error {
	device, err := openTUN()
	if err != nil {
		return fmt.Errorf("create the link to other clusters with /dev/net/tun: %w", err)
	}
	context.AfterFunc(ctx, func() { device.Close() })
	commands := [][]string{{"addr", "add", address + "/32", "dev", UplinkDevice}, {"link", "set", UplinkDevice, "up"}}
	for _, ranges := range u.Peers {
		for _, r := range ranges {
			commands = append(commands, []string{"route", "add", r.String(), "dev", UplinkDevice})
		}
	}
	if err := runAll(table, ip, commands); err != nil {
		return err
	}
	return u.serve(ctx, device)
}

func openTUN() (*os.File, error) {
	request, err := unix.NewIfreq(UplinkDevice)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), UplinkDevice), nil
}

func (u *Uplink) serve(ctx context.Context, device io.ReadWriter) error {
	_ = os.Remove(u.Socket) // left by an earlier start
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: u.Socket})
	if err != nil {
		return fmt.Errorf("listen for other clusters: %w", err)
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	go eachPacket(socket, func(data []byte) { _, _ = device.Write(data) }) // a link may lose packets

	queues := map[netip.Prefix]chan packet{}
	for path, ranges := range u.Peers {
		queue := make(chan packet, queueLength)
		go deliver(ctx, path, queue)
		for _, r := range ranges {
			queues[r] = queue
		}
	}
	go eachPacket(device, func(data []byte) {
		destination := netip.AddrFrom4([4]byte(data[ipv4Header-4:]))
		for r, queue := range queues {
			if r.Contains(destination) && len(queue) < cap(queue) {
				queue <- packet{slices.Clone(data), time.Now().Add(time.Duration(u.delay.Load()))}
			}
		}
	})
	return nil
}

// eachPacket handles IPv4 packets until their source is closed.
func eachPacket(source io.Reader, handle func([]byte)) {
	buffer := make([]byte, maxPacket)
	for {
		n, err := source.Read(buffer)
		if err != nil {
			return
		}
		if n >= ipv4Header && buffer[0]>>4 == 4 {
			handle(buffer[:n])
		}
	}
}

// deliver sends packets to one peer when they are due. They are lost while the peer is down.
func deliver(ctx context.Context, path string, queue <-chan packet) {
	var peer net.Conn
	for {
		select {
		case <-ctx.Done():
			if peer != nil {
				peer.Close()
			}
			return
		case p := <-queue:
			time.Sleep(time.Until(p.due))
			if peer == nil {
				peer, _ = (&net.Dialer{}).DialContext(ctx, "unixgram", path)
				if peer == nil {
					continue
				}
			}
			if _, err := peer.Write(p.data); err != nil {
				peer.Close()
				peer = nil
			}
		}
	}
}
