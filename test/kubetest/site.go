package kubetest

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// Site is where one test works: a namespace of its own on a control plane.
type Site struct {
	*ControlPlane
	NS string
}

// NewSite starts a control plane as Start does, and returns a site on it.
func NewSite(t testing.TB, opts ...Option) Site {
	t.Helper()
	return Start(t, opts...).NewSite(t)
}

// NewSite returns a new namespace in which Rollcall's custom resources are served.
func (cp *ControlPlane) NewSite(t testing.TB) Site {
	t.Helper()
	root, err := gobuild.Checkout()
	require.NoError(t, err)
	cp.ApplyCRDs(t, filepath.Join(root, "manifests", "crds"))
	return Site{cp, cp.NewNamespace(t, nil)}
}

// Admin is a client that may do everything.
func (cp *ControlPlane) Admin() kubernetes.Interface {
	return kubernetes.NewForConfigOrDie(cp.Config())
}

// Objects are those of a resource in the site's namespace.
func (s Site) Objects(resource schema.GroupVersionResource) dynamic.ResourceInterface {
	return dynamic.NewForConfigOrDie(s.Config()).Resource(resource).Namespace(s.NS)
}

// Clients makes Rollcall's clients. agent tells their requests apart in the audit log;
// edit changes their way to the API server.
func (s Site) Clients(t testing.TB, agent string, edit ...func(*rest.Config)) *kube.Clients {
	t.Helper()
	config := s.Config()
	config.UserAgent = agent
	for _, e := range edit {
		e(config)
	}
	c, err := kube.New(config, s.NS)
	require.NoError(t, err)
	return c
}

// Before is an edit for Clients: do runs right before each request with that method.
func Before(method string, do func()) func(*rest.Config) {
	return func(c *rest.Config) {
		c.Wrap(func(next http.RoundTripper) http.RoundTripper { return before{next, method, do} })
	}
}

type before struct {
	next   http.RoundTripper
	method string
	do     func()
}

// RoundTrip implements http.RoundTripper.
func (b before) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == b.method {
		b.do()
	}
	return b.next.RoundTrip(r)
}
