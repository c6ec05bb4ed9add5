package kube

import (
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/proxy"
)

// ErrAddressNotAllowed is the error for a request that OutsideClusterTransport refuses to send.
var ErrAddressNotAllowed = errors.New("outside the cluster, only Service names and HTTPS addresses are queried")

// OutsideClusterTransport sends requests from a user's computer to URLs that come from Kubernetes objects. Suppose that
// an attacker has written the URL http://192.168.0.1/ into such an object. The user's computer must not send a request
// to that address on its own local network. The transport therefore reaches Services and pods through the API server,
// and other hosts only by HTTPS.
type OutsideClusterTransport struct{ Clients *Clients }

var directTransport = proxy.Transport()

// RoundTrip implements http.RoundTripper.
func (t OutsideClusterTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if target, ok := resolveClusterHost(request.URL.Scheme, request.URL.Hostname(), t.Clients.Namespace); ok {
		return throughAPIServer(t.Clients, target, request)
	}
	if request.URL.Scheme != "https" {
		return nil, ErrAddressNotAllowed
	}
	return directTransport.RoundTrip(request)
}

// IsClusterInternalURL reports whether a URL names a Service or a pod, and so resolves only inside its cluster.
func IsClusterInternalURL(u *url.URL, namespace string) bool {
	_, internal := resolveClusterHost(u.Scheme, u.Hostname(), namespace)
	return internal && !seemsPublic(strings.Split(strings.TrimSuffix(u.Hostname(), "."), "."), namespace)
}

// proxyTarget is a pod or a Service to which the API server forwards requests.
type proxyTarget struct{ namespace, resource, name string }

// resolveClusterHost resolves a host name to a Service or a pod, as cluster DNS would in the namespace. With HTTPS, a
// dotted name without the suffix .svc counts as public.
func resolveClusterHost(scheme, host, namespace string) (proxyTarget, bool) {
	host, hasSvcSuffix := strings.CutSuffix(strings.TrimSuffix(strings.TrimSuffix(host, "."), ".cluster.local"), ".svc")
	_, parseErr := netip.ParseAddr(host)
	labels := strings.Split(host, ".")
	switch {
	case parseErr == nil: // an IP address
	case len(labels) == 1:
		return proxyTarget{namespace, "services", host}, true
	case !hasSvcSuffix && scheme == "https": // a public name
	case len(labels) == 2 && !hasSvcSuffix && strings.HasPrefix(labels[0], labels[1]+"-"): // POD.SERVICE of a StatefulSet, such as sentry-0.sentry
		return proxyTarget{namespace, "pods", labels[0]}, true
	case len(labels) == 2: // SERVICE.NAMESPACE
		return proxyTarget{labels[1], "services", labels[0]}, true
	case len(labels) == 3: // POD.SERVICE.NAMESPACE
		return proxyTarget{labels[2], "pods", labels[0]}, true
	}
	return proxyTarget{}, false
}

var (
	// commonDomain matches common top-level domains. It omits "dev" and "network", because a Kubernetes namespace
	// is likely to have such a name.
	commonDomain = regexp.MustCompile(`^(com|net|org|io|info|xyz|internal|local|lan|corp)$`)
	// ordinalSuffix matches the end of a StatefulSet pod's name.
	ordinalSuffix = regexp.MustCompile(`-\d+$`)
)

// seemsPublic guesses whether the labels of a host name are a public name, such as bob.example.com, and not
// SERVICE.NAMESPACE or POD.SERVICE.NAMESPACE.
func seemsPublic(labels []string, namespace string) bool {
	last := labels[len(labels)-1]
	if len(labels) == 1 || last == namespace || slices.Contains(labels, "svc") {
		return false
	}
	if strings.HasPrefix(labels[0], labels[1]+"-") { // a StatefulSet's pod, such as sentry-0.sentry
		return false
	}
	isCountryCodeDomain := len(last) == 2
	return commonDomain.MatchString(last) || len(labels) > 2 && (isCountryCodeDomain || !ordinalSuffix.MatchString(labels[0]))
}
