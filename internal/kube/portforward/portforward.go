// Package portforward opens a TCP connection to a pod through the API server and the kubelet.
//
// It uses the kubelet's WebSocket protocol over the client's own transport, with its credentials and its proxy.
// client-go's implementation would add SPDY and a WebSocket library to every binary.
package portforward

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// Each message begins with the number of its channel, and each channel with two bytes for the port.
const (
	protocol     = "v4.channel.k8s.io"
	dataChannel  = 0
	errorChannel = 1
	portBytes    = 2
)

// ErrForbidden is the error for a user without the permission. Kubernetes 1.35 added the check of create.
var ErrForbidden = errors.New("no permission to get and create pods/portforward")

// Dial connects to a port. subresource is the URL of a pod's portforward with one port in the parameter ports.
// ctx bounds only the handshake, and the connection has no deadlines: close it to end a read.
func Dial(ctx context.Context, transport http.RoundTripper, subresource *url.URL) (net.Conn, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, subresource.String(), http.NoBody)
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{
		"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Protocol": protocol,
		"Sec-WebSocket-Key": base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16])),
	} {
		r.Header.Set(name, value)
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if stream, ok := response.Body.(io.ReadWriteCloser); ok && response.StatusCode == http.StatusSwitchingProtocols {
		return &conn{socket: socket{stream: stream, in: bufio.NewReader(stream)}, skip: [2]int{portBytes, portBytes}}, nil
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusForbidden {
		return nil, ErrForbidden
	}
	return nil, fmt.Errorf("the API server responded with %s", response.Status)
}

// conn is a net.Conn over the data channel.
type conn struct {
	socket
	unread []byte
	skip   [2]int // by channel
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		message, err := c.receive()
		if err != nil {
			return 0, err
		}
		if len(message) == 0 || message[0] > errorChannel {
			continue
		}
		channel, content := message[0], message[1:]
		skipped := min(c.skip[channel], len(content))
		c.skip[channel], content = c.skip[channel]-skipped, content[skipped:]
		if channel == errorChannel && len(content) > 0 {
			return 0, errors.New(string(content))
		}
		c.unread = content
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.send(binaryFrame, append([]byte{dataChannel}, p...)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close implements net.Conn.
func (c *conn) Close() error { return c.stream.Close() }

// LocalAddr implements net.Conn.
func (*conn) LocalAddr() net.Addr { return &net.TCPAddr{} }

// RemoteAddr implements net.Conn.
func (*conn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

// SetDeadline implements net.Conn.
func (*conn) SetDeadline(time.Time) error { return errors.ErrUnsupported }

// SetReadDeadline implements net.Conn.
func (*conn) SetReadDeadline(time.Time) error { return errors.ErrUnsupported }

// SetWriteDeadline implements net.Conn.
func (*conn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
