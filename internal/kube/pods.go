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

// ToPods carries requests to http://POD:PORT/... through the API server's proxy to that pod
// of the namespace: outside of the cluster nothing else leads there. It asks no other address.
// Where a firewall blocks the proxy, it uses port forwarding.
//
// The API server's own refusals are errors, so that nobody takes them for the pod's answers:
// a right that is missing, a pod that isn't there, or one that can't be reached.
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
		if response, forwarded, err = c.routes.race(r.Context(), proxy, forward); err == nil {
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
	there, err := http.NewRequestWithContext(ctx, r.Method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	// No other header: a password for the node isn't one for the API server.
	there.Header.Set("Content-Type", r.Header.Get("Content-Type"))
	return transport.RoundTrip(there)
}

func throughProxy(ctx context.Context, client *rest.RESTClient, to proxyTarget, r *http.Request, sent []byte) (*http.Response, error) {
	u := client.Verb(r.Method).Namespace(to.namespace).Resource(to.resource).SubResource("proxy").
		Name(utilnet.JoinSchemeNamePort(r.URL.Scheme, to.name, r.URL.Port())).Suffix(r.URL.Path).URL()
	answer, err := resend(ctx, client.Client.Transport, u, r, sent)
	if err != nil || answer.StatusCode < http.StatusBadRequest {
		return answer, err
	}
	defer answer.Body.Close()
	const most = 64 << 10 // of what goes wrong
	body, err := io.ReadAll(io.LimitReader(answer.Body, most))
	if err != nil {
		return nil, err
	}
	if s := (metav1.Status{}); json.Unmarshal(body, &s) == nil && s.Kind == "Status" && s.APIVersion == "v1" {
		return nil, apierrors.FromObject(&s)
	}
	answer.Body, answer.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return answer, nil
}
