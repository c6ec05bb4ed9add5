package kube

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// ToPods carries requests to http://POD:PORT/... through the API server's proxy to that pod
// of the namespace: outside of the cluster nothing else leads there. It asks no other address.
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
	u := client.Verb(r.Method).Namespace(to.namespace).Resource(to.resource).SubResource("proxy").
		Name(utilnet.JoinSchemeNamePort(r.URL.Scheme, to.name, r.URL.Port())).Suffix(r.URL.Path).URL()
	there, err := http.NewRequestWithContext(r.Context(), r.Method, u.String(), r.Body)
	if err != nil {
		return nil, err
	}
	// No other header: a password for the node isn't one for the API server.
	there.Header.Set("Content-Type", r.Header.Get("Content-Type"))
	there.ContentLength = r.ContentLength
	answer, err := client.Client.Transport.RoundTrip(there)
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
