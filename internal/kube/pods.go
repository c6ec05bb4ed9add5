package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// ToPods is a transport that sends requests for http://POD:PORT/... through the API server's pod proxy, because pods
// are not directly reachable from outside the cluster. It contacts no other address. If a firewall blocks the proxy, it
// uses port forwarding.
//
// The API server's own failures, such as a missing permission or a missing or unreachable pod, are returned as errors.
// Callers therefore cannot mistake them for the pod's response.
type ToPods struct{ Clients *Clients }

// RoundTrip implements http.RoundTripper.
func (t ToPods) RoundTrip(r *http.Request) (*http.Response, error) {
	return throughAPIServer(t.Clients, proxyTarget{t.Clients.Namespace, "pods", r.URL.Hostname()}, r)
}

func throughAPIServer(c *Clients, to proxyTarget, r *http.Request) (*http.Response, error) {
	client, ok := c.Kube.CoreV1().RESTClient().(*rest.RESTClient)
	if !ok || client.Client == nil {
		return nil, errors.New("the Kubernetes client has no HTTP transport for pod proxy requests")
	}
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	proxy := func(ctx context.Context) (*http.Response, error) { return throughProxy(ctx, client, to, r, body) }
	if c.routes == nil {
		return proxy(r.Context())
	}
	key := targetPort{to, r.URL.Port()}
	known, found := c.routes.known.Load(key)
	transport, forwarded := known.(http.RoundTripper)
	forward := func(ctx context.Context) (*http.Response, error) {
		return resend(ctx, transport, &url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path}, r, body)
	}
	var response *http.Response
	switch {
	case forwarded:
		response, err = forward(r.Context())
	case found:
		response, err = proxy(r.Context())
	default:
		transport = forwarder(c, client.Client.Transport, to)
		response, forwarded, err = c.routes.race(r.Context(), proxy, forward)
		if err == nil {
			c.routes.remember(key, transport, forwarded)
		}
	}
	if err != nil {
		c.routes.known.Delete(key)
	}
	return response, err
}

func readBody(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	defer r.Body.Close()
	return io.ReadAll(r.Body)
}

// resend sends a request to another URL.
func resend(ctx context.Context, transport http.RoundTripper, u *url.URL, r *http.Request, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	// Copy no other header: credentials for the node must not reach the API server.
	request.Header.Set("Content-Type", r.Header.Get("Content-Type"))
	return transport.RoundTrip(request)
}

func throughProxy(ctx context.Context, client *rest.RESTClient, to proxyTarget, r *http.Request, sent []byte) (*http.Response, error) {
	u := client.Verb(r.Method).Namespace(to.namespace).Resource(to.resource).SubResource("proxy").
		Name(utilnet.JoinSchemeNamePort(r.URL.Scheme, to.name, r.URL.Port())).Suffix(r.URL.Path).URL()
	response, err := resend(ctx, client.Client.Transport, u, r, sent)
	if err != nil || response.StatusCode < http.StatusBadRequest {
		return response, err
	}
	defer response.Body.Close()
	const maxErrorBody = 64 << 10
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBody))
	if err != nil {
		return nil, err
	}
	if s := (metav1.Status{}); json.Unmarshal(body, &s) == nil && s.Kind == "Status" && s.APIVersion == "v1" {
		return nil, apierrors.FromObject(&s)
	}
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return response, nil
}
