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

// PodProxyTransport is a transport that sends requests for http://POD:PORT/... through the API server's pod proxy,
// because pods are not directly reachable from outside the cluster. It contacts no other address. If a firewall blocks
// the proxy, it uses port forwarding.
//
// The API server's own failures, such as a missing permission or a missing or unreachable pod, are returned as errors.
// Callers therefore cannot mistake them for the pod's response.
type PodProxyTransport struct{ Clients *Clients }

// RoundTrip implements http.RoundTripper.
func (t PodProxyTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	return throughAPIServer(t.Clients, proxyTarget{t.Clients.Namespace, "pods", request.URL.Hostname()}, request)
}

// throughAPIServer sends a request to a pod or a Service by the route that has worked before: the pod proxy or port
// forwarding. If no route is known yet, it tries both and remembers the faster route.
func throughAPIServer(clients *Clients, target proxyTarget, request *http.Request) (*http.Response, error) {
	client, ok := clients.Kube.CoreV1().RESTClient().(*rest.RESTClient)
	if !ok || client.Client == nil {
		return nil, errors.New("the Kubernetes client has no HTTP transport for pod proxy requests")
	}
	body, err := readBody(request)
	if err != nil {
		return nil, err
	}
	sendByProxy := func(ctx context.Context) (*http.Response, error) {
		return throughProxy(ctx, client, target, request, body)
	}
	if clients.routes == nil {
		return sendByProxy(request.Context())
	}
	key := targetPort{target, request.URL.Port()}
	cached, hasRoute := clients.routes.transportByPort.Load(key)
	// The cache holds a transport if port forwarding has worked, and nil if the proxy has worked.
	transport, usesPortForward := cached.(http.RoundTripper)
	sendByPortForward := func(ctx context.Context) (*http.Response, error) {
		return resend(ctx, transport, &url.URL{Scheme: request.URL.Scheme, Host: request.URL.Host, Path: request.URL.Path}, request, body)
	}
	var response *http.Response
	switch {
	case usesPortForward:
		response, err = sendByPortForward(request.Context())
	case hasRoute:
		response, err = sendByProxy(request.Context())
	default:
		transport = newPortForwardTransport(clients, client.Client.Transport, target)
		response, usesPortForward, err = clients.routes.race(request.Context(), sendByProxy, sendByPortForward)
		if err == nil {
			clients.routes.remember(key, transport, usesPortForward)
		}
	}
	if err != nil {
		clients.routes.transportByPort.Delete(key)
	}
	return response, err
}

func readBody(request *http.Request) ([]byte, error) {
	if request.Body == nil {
		return nil, nil
	}
	defer request.Body.Close()
	return io.ReadAll(request.Body)
}

// resend sends a copy of the request r, with the given body, to the URL u.
func resend(ctx context.Context, transport http.RoundTripper, u *url.URL, r *http.Request, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	// Copy no other header: credentials for the chain node must not reach the API server.
	request.Header.Set("Content-Type", r.Header.Get("Content-Type"))
	return transport.RoundTrip(request)
}

// throughProxy sends a request through the API server's proxy. It converts an error response of the API server itself,
// which is a Status object, into a Go error.
func throughProxy(
	ctx context.Context, client *rest.RESTClient, target proxyTarget, request *http.Request, requestBody []byte,
) (*http.Response, error) {
	proxyURL := client.Verb(request.Method).Namespace(target.namespace).Resource(target.resource).SubResource("proxy").
		Name(utilnet.JoinSchemeNamePort(request.URL.Scheme, target.name, request.URL.Port())).Suffix(request.URL.Path).URL()
	response, err := resend(ctx, client.Client.Transport, proxyURL, request, requestBody)
	if err != nil || response.StatusCode < http.StatusBadRequest {
		return response, err
	}
	defer response.Body.Close()
	const maxErrorBody = 64 << 10
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBody))
	if err != nil {
		return nil, err
	}
	if status := (metav1.Status{}); json.Unmarshal(body, &status) == nil && status.Kind == "Status" && status.APIVersion == "v1" {
		return nil, apierrors.FromObject(&status)
	}
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return response, nil
}
