// Package kube creates the Kubernetes clients of all steps, and converts API errors into errors
// with an exit code and a hint.
//
// Every request has a deadline (RequestTimeout). A missing RBAC permission is reported with its
// verb, resource and namespace, and is distinguished from a rejection by admission control or a
// quota. The clients do not repeat a write, because only the caller knows whether that is safe: see Repeat.
package kube

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// RequestTimeout bounds an API request, unless a user has set --request-timeout. It is far below the shortest
// lock TTL divided by three, so that a hanging renewal ends before the lock does.
const RequestTimeout = 5 * time.Second

const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// Clients are the typed and the dynamic client for one cluster.
type Clients struct {
	Kube      kubernetes.Interface
	Dynamic   dynamic.Interface
	Namespace string
	// Cluster is this cluster's name among the members; empty if it has none or the name is unknown.
	Cluster string
	// Members returns the clients of all member clusters by name. It is called only for a network with
	// spec.clusters, and may be nil.
	Members func() (map[string]*Clients, error)

	timeout time.Duration
	routes  *routes // nil without port forwarding
}

// Timeout returns the deadline of one request.
func (c *Clients) Timeout() time.Duration { return cmp.Or(c.timeout, RequestTimeout) }

// TimeoutOf returns the deadline of one request with a configuration.
func TimeoutOf(c *rest.Config) time.Duration { return cmp.Or(max(c.Timeout, 0), RequestTimeout) }

// Config returns the REST configuration and the namespace. In a pod it uses the service account, and otherwise
// KUBECONFIG or ~/.kube/config. A nonempty namespace overrides the configured namespace.
func Config(namespace string) (*rest.Config, string, error) {
	c, err := rest.InClusterConfig()
	if err == nil {
		if namespace == "" {
			b, err := os.ReadFile(namespaceFile)
			if err != nil {
				return nil, "", fault.New(fault.Config, "read namespace: %w", err).Hint("set %s", remedy.NamespaceSetting)
			}
			namespace = strings.TrimSpace(string(b))
		}
		return c, namespace, nil
	}
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), nil)
	if namespace == "" {
		if namespace, _, err = loader.Namespace(); err != nil {
			return nil, "", fault.New(fault.Config, "read kubeconfig: %w", err).Hint("set KUBECONFIG")
		}
	}
	if c, err = loader.ClientConfig(); err != nil {
		return nil, "", fault.New(fault.Config, "load the cluster configuration").Wrap(err).Hint("run inside a cluster or set KUBECONFIG")
	}
	return c, namespace, nil
}

// Contexts returns clients for every context of a kubeconfig file, by its name.
func Contexts(path, namespace string) (map[string]*Clients, error) {
	raw, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil, fault.New(fault.Config, "read the member clusters' kubeconfig").Wrap(err).
			Hint("mount the kubeconfig from its Secret, or set ROLLCALL_CLUSTERS_KUBECONFIG")
	}
	all := map[string]*Clients{}
	for name := range raw.Contexts {
		c, err := clientcmd.NewNonInteractiveClientConfig(*raw, name, nil, nil).ClientConfig()
		if err != nil {
			return nil, fault.New(fault.Config, "read cluster %s of %s", name, path).Wrap(err)
		}
		if p := c.ExecProvider; p != nil {
			if _, err := exec.LookPath(p.Command); err != nil {
				return nil, fault.New(fault.Config, "cluster %s of %s uses the credential plugin %s, which is not installed", name, path, p.Command).
					Hint("use a service account token for that cluster (docs/guides/multi-cluster.md)")
			}
		}
		if err := Login(c, MemberLoginTimeout); err != nil {
			all[name] = Failing(err, namespace)
			continue
		}
		FailFast(c)
		if all[name], err = New(c, namespace); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// New makes clients from a REST configuration, sharing one HTTP transport.
func New(c *rest.Config, namespace string) (*Clients, error) {
	c = rest.CopyConfig(c)
	c.Timeout = TimeoutOf(c)
	c.QPS, c.Burst = 50, 100
	if c.UserAgent == "" {
		c.UserAgent = "rollcall"
	}
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return &accessLog{next: repeatReads{next}} })
	h, err := rest.HTTPClientFor(c)
	if err != nil {
		return nil, fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	clients, err := newFor(c, h, namespace)
	if err == nil && c.Transport == nil { // a caller's own transport may not upgrade connections
		clients.routes = &routes{}
	}
	return clients, err
}

func newFor(c *rest.Config, h *http.Client, namespace string) (*Clients, error) {
	k, err := kubernetes.NewForConfigAndClient(c, h)
	if err != nil {
		return nil, fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	d, err := dynamic.NewForConfigAndClient(c, h)
	if err != nil {
		return nil, fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	return &Clients{Kube: k, Dynamic: d, Namespace: namespace, timeout: c.Timeout}, nil
}

// refusals maps parts of error messages to advice, for 403 Forbidden responses that are not caused by RBAC.
var refusals = []struct {
	substring string
	advice    remedy.Advice
}{
	{"because it is being terminated", remedy.Text("the namespace is being deleted: wait for the deletion to finish, then recreate it")},
	{"failed quota: ", remedy.Text("a ResourceQuota in the namespace requires limits on every container: add a LimitRange with defaults (docs/guides/cluster-requirements.md#quotas-and-limit-ranges)")},
	{
		"exceeded quota: ",
		remedy.New("raise the ResourceQuota or free resources in the namespace: %s", remedy.Kubectl("describe resourcequota")),
	},
	{"usage per Container", remedy.Text("a LimitRange in the namespace rejects the pod: change the LimitRange or Rollcall's resources (docs/guides/cluster-requirements.md#quotas-and-limit-ranges)")},
	{"usage per Pod", remedy.Text("a LimitRange in the namespace rejects the pod: change the LimitRange or Rollcall's resources (docs/guides/cluster-requirements.md#quotas-and-limit-ranges)")},
	{"unable to validate against any security context constraint", remedy.Text("on OpenShift, use the component manifests/components/openshift, or grant the nonroot-v2 SCC to the service accounts (docs/guides/cluster-requirements.md#openshift)")},
	{"violates PodSecurity", remedy.Text("the namespace's Pod Security level rejects the pod: fix the listed violations or lower the level")},
	{"denied the request", remedy.Text("an admission webhook rejected the request: follow its message or contact the cluster administrator")},
	{"denied request", remedy.Text("an admission policy rejected the request: follow its message or contact the cluster administrator")},
}

// Refusal returns advice for the message of a request that a quota, a LimitRange, Pod Security or another admission
// rule has rejected. It returns empty advice for a missing RBAC permission.
func Refusal(text string) remedy.Advice {
	for _, r := range refusals {
		if strings.Contains(text, r.substring) {
			return r.advice
		}
	}
	// An RBAC denial reads: User "..." cannot get resource ...
	deniedByRBAC := strings.Contains(text, `User "`) && strings.Contains(text, " cannot ")
	if strings.Contains(text, "is forbidden: ") && !deniedByRBAC {
		return remedy.Text("admission control rejected the request, not RBAC: follow its message or contact the cluster administrator")
	}
	return remedy.None
}

// Explain adds an exit code and a hint to an API error. verb, resource, namespace and name describe the request.
func Explain(err error, verb, resource, namespace, name string) error {
	if err == nil {
		return nil
	}
	what := fmt.Sprintf("%s %s %s/%s", verb, resource, namespace, name)
	switch {
	case apierrors.IsForbidden(err):
		f := fault.New(fault.Config, "%s: %w", what, err)
		if advice := Refusal(err.Error()); !advice.Empty() {
			return f.Hint("%s", advice)
		}
		return f.Hint("grant this service account permission to %s %s in namespace %s; %s prints the command", verb, resource, namespace, remedy.Doctor().In(namespace))
	case apierrors.IsUnauthorized(err):
		return fault.New(fault.Config, "%s: %w", what, err).
			Hint("the cluster rejected the credentials: renew them and %s", remedy.CommandAgain)
	case apierrors.IsNotFound(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return fault.New(fault.Config, "%s: %w", what, err)
	default:
		return fault.New(fault.Transient, "%s: %w", what, err)
	}
}
