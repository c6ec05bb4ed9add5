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

// Spare adds the cluster's own names, and its API server, to NO_PROXY: for this
// process, its libraries and the binaries that it starts. Call it before the first
// request, since Go reads the variable once. Outside of a pod, or without a proxy, it
// does nothing.
func Spare() error {
	env := os.Getenv
	server := env("KUBERNETES_SERVICE_HOST")
	if server == "" || cmp.Or(env("HTTP_PROXY"), env("http_proxy"), env("HTTPS_PROXY"), env("https_proxy")) == "" {
		return nil
	}
	inside := []string{".svc", ".cluster.local", server}
	if b, err := os.ReadFile(namespaceFile); err == nil {
		inside = append(inside, "."+strings.TrimSpace(string(b)))
	} else if namespace := env("ROLLCALL_NAMESPACE"); namespace != "" { // a pod without a token
		inside = append(inside, "."+namespace)
	}
	return spare(cmp.Or(env("NO_PROXY"), env("no_proxy")), inside)
}

func spare(before string, inside []string) error {
	all := strings.Join(inside, ",")
	if before != "" {
		all = before + "," + all
	}
	for _, name := range []string{"NO_PROXY", "no_proxy"} { // binaries differ in which spelling they read
		if err := os.Setenv(name, all); err != nil {
			return err
		}
	}
	return nil
}

// Transport is http.DefaultTransport for requests to nodes: one to a name without a dot
// goes to no proxy. That is a Service beside the pod, which NO_PROXY has no pattern for.
func Transport() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone() //nolint:forcetypeassert // documented by net/http
	t.Proxy = choose
	return t
}

func choose(r *http.Request) (*url.URL, error) {
	if short(r.URL) {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

func short(u *url.URL) bool { return !strings.ContainsAny(u.Hostname(), ".:") }

// Explain adds to the error of a request to u which proxy it went through, by which
// variable, and how to leave it out. Without one the error stays as it is.
func Explain(f *fault.Error, u *url.URL) *fault.Error {
	if short(u) {
		return f
	}
	via, err := http.ProxyFromEnvironment(&http.Request{URL: u})
	if via == nil || err != nil {
		return f
	}
	return f.Hint("the request used the proxy %s (%s_PROXY); to bypass it, add %s to NO_PROXY in ConfigMap rollcall-settings",
		via.Redacted(), strings.ToUpper(u.Scheme), u.Hostname())
}
