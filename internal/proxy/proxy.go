// Package proxy makes in-cluster requests bypass the HTTP proxy that the environment specifies,
// and names the proxy in the error of a request that used it.
//
// Clusters behind a proxy set HTTP_PROXY in every pod, often with a NO_PROXY that covers ".svc"
// but not the short names that pods use. A host is classified by its name alone, because an
// in-cluster name may not resolve yet. Names without a dot, and names that end in .svc,
// .cluster.local or the pod's namespace, are in-cluster. Other cluster domains and IP addresses
// must be listed in NO_PROXY.
package proxy

import (
	"cmp"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// BypassInCluster adds the cluster's DNS suffixes and its API server to NO_PROXY. That affects this process and the binaries
// that it starts. Call it before the first request, because Go reads the variable only once. It does nothing
// outside a pod, or without a proxy.
func BypassInCluster() error {
	getenv := os.Getenv
	apiServer := getenv("KUBERNETES_SERVICE_HOST")
	if apiServer == "" || cmp.Or(getenv("HTTP_PROXY"), getenv("http_proxy"), getenv("HTTPS_PROXY"), getenv("https_proxy")) == "" {
		return nil
	}
	inCluster := []string{".svc", ".cluster.local", apiServer}
	if b, err := os.ReadFile(namespaceFile); err == nil {
		inCluster = append(inCluster, "."+strings.TrimSpace(string(b)))
	} else if namespace := getenv("ROLLCALL_NAMESPACE"); namespace != "" { // a pod without a ServiceAccount token has no namespaceFile
		inCluster = append(inCluster, "."+namespace)
	}
	return extendNoProxy(cmp.Or(getenv("NO_PROXY"), getenv("no_proxy")), inCluster)
}

func extendNoProxy(existing string, inCluster []string) error {
	all := strings.Join(inCluster, ",")
	if existing != "" {
		all = existing + "," + all
	}
	for _, name := range []string{"NO_PROXY", "no_proxy"} { // binaries differ in which spelling they read
		if err := os.Setenv(name, all); err != nil {
			return err
		}
	}
	return nil
}

// Transport returns a copy of http.DefaultTransport that uses no proxy for a host name without a dot. Such a name
// is a Service in the pod's namespace, which no NO_PROXY pattern can match.
func Transport() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone() //nolint:forcetypeassert // documented by net/http
	t.Proxy = proxyFor
	return t
}

func proxyFor(r *http.Request) (*url.URL, error) {
	if isShortName(r.URL) {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

func isShortName(u *url.URL) bool { return !strings.ContainsAny(u.Hostname(), ".:") }

// AddBypassAdvice adds advice to the error of a request that used a proxy. The advice names the proxy and its environment
// variable, and explains how to bypass the proxy. Any other error is returned unchanged.
func AddBypassAdvice(failure *fault.Error, u *url.URL) *fault.Error {
	if isShortName(u) {
		return failure
	}
	proxyURL, err := http.ProxyFromEnvironment(&http.Request{URL: u})
	if proxyURL == nil || err != nil {
		return failure
	}
	return failure.WithAdvice("the request used the proxy %s (%s_PROXY); to bypass it, add %s to NO_PROXY in ConfigMap rollcall-settings",
		proxyURL.Redacted(), strings.ToUpper(u.Scheme), u.Hostname())
}
