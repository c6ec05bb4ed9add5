package kube

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube/portforward"
)

// fakeKubelet forwards to an address, with the WebSocket library of the real one.
func fakeKubelet(t *testing.T, address string) http.Handler {
	t.Helper()
	return websocket.Server{Handler: func(ws *websocket.Conn) {
		assert.Equal(t, "ports=26657", ws.Request().URL.RawQuery)
		assert.Equal(t, "Bearer token", ws.Request().Header.Get("Authorization"))
		pod, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		for channel := range byte(2) {
			_ = websocket.Message.Send(ws, []byte{channel, 0x21, 0x68})
		}
		go func() {
			for message := []byte(nil); websocket.Message.Receive(ws, &message) == nil; {
				_, _ = pod.Write(message[1:])
			}
			_ = pod.Close()
		}()
		for message := make([]byte, 1<<17); ; {
			n, err := pod.Read(message[1:])
			if err != nil || websocket.Message.Send(ws, message[:n+1]) != nil {
				return
			}
		}
	}}
}

func TestAPodBehindAFirewallIsReachedByPortForwarding(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.Header.Get("Authorization")+r.URL.Path+string(body))
	}))
	t.Cleanup(node.Close)
	const in = "/api/v1/namespaces/ns/"
	var proxied atomic.Int64
	api := http.NewServeMux()
	api.Handle("GET "+in+"pods/node-0/portforward", fakeKubelet(t, node.Listener.Addr().String()))
	api.HandleFunc(in+"{resource}/{name}/proxy/", func(_ http.ResponseWriter, r *http.Request) {
		proxied.Add(1)
		<-r.Context().Done()
	})
	for path, object := range map[string]string{
		"services/sentry": `{"spec":{"selector":{"a":"b"},"ports":[{"port":80,"targetPort":"rpc"}]}}`,
		"pods": `{"items":[{"metadata":{"name":"node-0"},"spec":{"containers":[{"ports":[{"name":"rpc","containerPort":26657}]}]},
			"status":{"conditions":[{"type":"Ready","status":"True"}]}}]}`,
	} {
		api.HandleFunc(in+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, object)
		})
	}
	server := httptest.NewUnstartedServer(api)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	c, err := New(&rest.Config{Host: server.URL, BearerToken: "token", TLSClientConfig: rest.TLSClientConfig{Insecure: true}}, "ns")
	require.NoError(t, err)

	for url, transport := range map[string]http.RoundTripper{"http://node-0:26657/rpc": PodProxyTransport{c}, "http://sentry/rpc": OutsideClusterTransport{c}} {
		for _, size := range []int{0, 200, 1 << 20} {
			body := strings.Repeat("x", size)
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
			require.NoError(t, err)
			response, err := transport.RoundTrip(r)
			require.NoError(t, err)
			got, err := io.ReadAll(response.Body)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, "/rpc"+body, string(got))
		}
	}
	require.LessOrEqual(t, proxied.Load(), int64(2), "each target keeps its route")
}

func TestWhenPortForwardingReplacesTheProxy(t *testing.T) {
	t.Parallel()
	after := func(d time.Duration, err error) route {
		return func(ctx context.Context) (*http.Response, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(d):
				return &http.Response{Body: http.NoBody}, err
			}
		}
	}
	works, hangs, denied := after(0, nil), after(time.Hour, nil), after(0, portforward.ErrForbidden)
	for name, scene := range map[string]struct {
		proxy, forward route
		forwarded      bool
		err            string
	}{
		"the proxy works":      {proxy: works},
		"it is slow":           {proxy: after(2*proxyHeadStart, nil), forward: denied},
		"packets are dropped":  {proxy: hangs, forward: works, forwarded: true},
		"packets are rejected": {proxy: after(0, apierrors.NewServiceUnavailable("no route to host")), forward: works, forwarded: true},
		"nothing listens":      {proxy: after(0, apierrors.NewServiceUnavailable("connect: connection refused")), err: "refused$"},
		"the node hangs":       {proxy: hangs, forward: hangs, err: "exceeded$"},
		"no permission":        {proxy: hangs, forward: denied, err: "firewall.*pods/portforward"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), RequestTimeout)
			defer cancel()
			response, forwarded, err := new(routeCache).race(ctx, scene.proxy, scene.forward)
			require.Equal(t, scene.forwarded, forwarded, name)
			if scene.err != "" {
				require.Regexp(t, scene.err, err, name)
				return
			}
			require.NoError(t, err, name)
			require.NoError(t, response.Body.Close())
		})
	}
}
