// Package kube creates Rollcall's Kubernetes clients, and converts API errors into errors with an exit code and advice
// for the user.
//
// Every request has a deadline (RequestTimeout). A missing RBAC permission is reported with its verb, resource and
// namespace, and is distinguished from a rejection by admission control or a quota. The clients do not retry a write,
// because only the caller knows whether that is safe: see RetryIdempotentWrite.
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

// RequestTimeout bounds an API request, unless a user has set --request-timeout. An operation holds a lock on its
// validator network. The lock expires after its time to live (TTL), unless the operation renews it with an API request.
// This timeout is far below a third of the shortest TTL, so a renewal that hangs fails long before the lock expires.
const RequestTimeout = 5 * time.Second

const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// Clients are the typed and the dynamic client for one cluster.
type Clients struct {
	Kube      kubernetes.Interface
	Dynamic   dynamic.Interface
	Namespace string
	// Cluster is the name of this Kubernetes cluster in a validator network that spans several clusters. It is empty
	// if the network runs in a single cluster, or if the name is unknown.
	Cluster string
	// MemberClusters returns the clients of all clusters that the network spans, by name. It is called only for a
	// network with spec.clusters, and may be nil.
	MemberClusters func() (map[string]*Clients, error)

	timeout time.Duration
	routes  *routeCache // whether each pod is reached by the pod proxy or by port forwarding; nil to always use the proxy
}

// Timeout returns the deadline of one request.
func (c *Clients) Timeout() time.Duration { return cmp.Or(c.timeout, RequestTimeout) }

// TimeoutOf returns the request timeout of a REST configuration, or RequestTimeout if it sets none.
func TimeoutOf(config *rest.Config) time.Duration {
	return cmp.Or(max(config.Timeout, 0), RequestTimeout)
}

// LoadConfig returns the REST configuration and the namespace. In a pod it uses the service account, and otherwise
// KUBECONFIG or ~/.kube/config. A nonempty namespace overrides the configured namespace.
func LoadConfig(namespace string) (*rest.Config, string, error) {
	c, err := rest.InClusterConfig()
	if err == nil {
		if namespace == "" {
			b, err := os.ReadFile(namespaceFile)
			if err != nil {
				return nil, "", fault.New(fault.Config, "read namespace: %w", err).WithAdvice("set %s", remedy.NamespaceSetting)
			}
			namespace = strings.TrimSpace(string(b))
		}
		return c, namespace, nil
	}
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), nil)
	if namespace == "" {
		if namespace, _, err = loader.Namespace(); err != nil {
			return nil, "", fault.New(fault.Config, "read kubeconfig: %w", err).WithAdvice("set KUBECONFIG")
		}
	}
	if c, err = loader.ClientConfig(); err != nil {
		return nil, "", fault.New(fault.Config, "load the cluster configuration").Wrap(err).WithAdvice("run inside a cluster or set KUBECONFIG")
	}
	return c, namespace, nil
}

// ClientsByContext returns clients for every context of a kubeconfig file, by the context's name.
func ClientsByContext(path, namespace string) (map[string]*Clients, error) {
	kubeconfig, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil, fault.New(fault.Config, "read the member clusters' kubeconfig").Wrap(err).
			WithAdvice("mount the kubeconfig from its Secret, or set ROLLCALL_CLUSTERS_KUBECONFIG")
	}
	clientsByName := map[string]*Clients{}
	for name := range kubeconfig.Contexts {
		config, err := clientcmd.NewNonInteractiveClientConfig(*kubeconfig, name, nil, nil).ClientConfig()
		if err != nil {
			return nil, fault.New(fault.Config, "read cluster %s of %s", name, path).Wrap(err)
		}
		if plugin := config.ExecProvider; plugin != nil {
			if _, err := exec.LookPath(plugin.Command); err != nil {
				return nil, fault.New(fault.Config, "cluster %s of %s uses the credential plugin %s, which is not installed",
					name, path, plugin.Command).
					WithAdvice("use a service account token for that cluster (docs/guides/multi-cluster.md)")
			}
		}
		if err := Login(config, MemberLoginTimeout); err != nil {
			clientsByName[name] = NewFailingClients(err, namespace)
			continue
		}
		EnableFailFast(config)
		if clientsByName[name], err = New(config, namespace); err != nil {
			return nil, err
		}
	}
	return clientsByName, nil
}

// New makes clients from a REST configuration, sharing one HTTP transport.
func New(config *rest.Config, namespace string) (*Clients, error) {
	config = rest.CopyConfig(config)
	config.Timeout = TimeoutOf(config)
	config.QPS, config.Burst = 50, 100
	if config.UserAgent == "" {
		config.UserAgent = "rollcall"
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &accessTracker{next: readRetryTransport{next}} })
	httpClient, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	clients, err := newWithHTTPClient(config, httpClient, namespace)
	if err == nil && config.Transport == nil { // a transport that the caller supplies may not support the WebSocket upgrade of port forwarding
		clients.routes = &routeCache{}
	}
	return clients, err
}

func newWithHTTPClient(config *rest.Config, httpClient *http.Client, namespace string) (*Clients, error) {
	typedClient, err := kubernetes.NewForConfigAndClient(config, httpClient)
	if err != nil {
		return nil, fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	dynamicClient, err := dynamic.NewForConfigAndClient(config, httpClient)
	if err != nil {
		return nil, fault.New(fault.Config, "create the Kubernetes client").Wrap(err)
	}
	return &Clients{Kube: typedClient, Dynamic: dynamicClient, Namespace: namespace, timeout: config.Timeout}, nil
}

// admissionAdviceTable maps parts of error messages to advice, for 403 Forbidden responses that are not caused by RBAC.
var admissionAdviceTable = []struct {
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

// AdmissionAdvice returns advice for the message of a request that a quota, a LimitRange, Pod Security or another
// admission rule has rejected. It returns empty advice for a missing RBAC permission.
func AdmissionAdvice(text string) remedy.Advice {
	for _, r := range admissionAdviceTable {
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

// IsAdmissionDenial reports whether an error comes from validation or admission control. It also matches the text, because a webhook
// chooses its own status code.
func IsAdmissionDenial(err error) bool {
	if err == nil {
		return false
	}
	text := err.Error()
	return apierrors.IsInvalid(err) || apierrors.IsForbidden(err) && !AdmissionAdvice(text).IsEmpty() ||
		strings.Contains(text, "denied the request") || strings.Contains(text, "failed calling webhook")
}

// WrapAPIError adds an exit code and advice to an API error. verb, resource, namespace and name describe the request.
func WrapAPIError(err error, verb, resource, namespace, name string) error {
	if err == nil {
		return nil
	}
	request := fmt.Sprintf("%s %s %s/%s", verb, resource, namespace, name)
	switch {
	case strings.Contains(err.Error(), "'startup."+GuardName+"'"): // the API server has just started
		return fault.New(fault.Transient, "%s: %w", request, err)
	case apierrors.IsForbidden(err):
		forbidden := fault.New(fault.Config, "%s: %w", request, err)
		if advice := AdmissionAdvice(err.Error()); !advice.IsEmpty() {
			return forbidden.WithAdvice("%s", advice)
		}
		if !strings.Contains(err.Error(), `User "system:serviceaccount:`) { // the plugin, with the user's own credentials
			return forbidden.WithAdvice("ask an administrator for permission to %s %s in namespace %s", verb, resource, namespace)
		}
		return forbidden.WithAdvice("grant this service account permission to %s %s in namespace %s; %s prints the command",
			verb, resource, namespace, remedy.Doctor().InNamespace(namespace))
	case apierrors.IsUnauthorized(err):
		return fault.New(fault.Config, "%s: %w", request, err).
			WithAdvice("the cluster rejected the credentials: renew them and %s", remedy.RunCommandAgain)
	case apierrors.IsNotFound(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return fault.New(fault.Config, "%s: %w", request, err)
	default:
		return fault.New(fault.Transient, "%s: %w", request, err)
	}
}

// GuardName is the name of the guard's admission policy for workloads, and ends the names of its other policies.
const GuardName = "guard.rollcall.dev"

// IsGuardDenial reports whether one of the guard's policies has denied a request.
func IsGuardDenial(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), GuardName+"'")
}
