// Package portforward opens a TCP connection to a pod through the API server and the kubelet.
//
// It uses the kubelet's WebSocket protocol over the client's own transport, with its credentials and its proxy.
// client-go's implementation would add SPDY to every binary.
package portforward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/coder/websocket"
)

// maxMessageBytes bounds the memory of a connection. A container runtime sends 32 KiB at a time.
const maxMessageBytes = 4 << 20

// In the kubelet's protocol, the first byte of each message is the number of its channel. The first two bytes of each
// channel's content are the port number, which a client skips.
const (
	protocol     = "v4.channel.k8s.io"
	dataChannel  = 0
	errorChannel = 1
	portBytes    = 2
)

// ErrForbidden is the error for a user who has no permission to forward ports. Since Kubernetes 1.35, that needs the
// verb create as well as get.
var ErrForbidden = errors.New("no permission to get and create pods/portforward")

// Dial connects to a port of a pod. subresource is the URL of the pod's portforward subresource, with exactly one port
// in the query parameter "ports". ctx bounds only the handshake. The connection does not support deadlines: close it to
// end a read.
func Dial(ctx context.Context, transport http.RoundTripper, subresource *url.URL) (net.Conn, error) {
	// Do not follow redirects, because the transport would send its credentials to the new address.
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	options := &websocket.DialOptions{HTTPClient: client, Subprotocols: []string{protocol}}
	socket, response, err := websocket.Dial(ctx, subresource.String(), options) //nolint:bodyclose // websocket.Dial closes the response body
	switch {
	case err == nil:
		socket.SetReadLimit(maxMessageBytes)
		return &conn{socket: socket, headerBytesLeft: [2]int{portBytes, portBytes}}, nil
	case response == nil || response.StatusCode == http.StatusSwitchingProtocols:
		return nil, err
	case response.StatusCode == http.StatusForbidden:
		return nil, ErrForbidden
	}
	return nil, fmt.Errorf("the API server responded with %s", response.Status)
}

// conn is a net.Conn over the data channel.
type conn struct {
	socket          *websocket.Conn
	unread          []byte
	headerBytesLeft [2]int // by channel: how many bytes of the port number have yet to be skipped
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		_, message, err := c.socket.Read(context.Background())
		if websocket.CloseStatus(err) == websocket.StatusNormalClosure {
			return 0, io.EOF
		}
		if err != nil {
			return 0, err
		}
		if len(message) == 0 || message[0] > errorChannel {
			continue
		}
		channel, content := message[0], message[1:]
		skipped := min(c.headerBytesLeft[channel], len(content))
		c.headerBytesLeft[channel], content = c.headerBytesLeft[channel]-skipped, content[skipped:]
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
	if err := c.socket.Write(context.Background(), websocket.MessageBinary, append([]byte{dataChannel}, p...)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close implements net.Conn.
func (c *conn) Close() error { return c.socket.CloseNow() }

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
