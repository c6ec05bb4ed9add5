package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/crds"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Member is a member cluster (one of the Kubernetes clusters that a network spans), as inspected through the user's kubeconfig context.
type Member struct {
	Name string
	// Err is why the cluster cannot serve as a member; nil if it can.
	Err error

	config            *rest.Config
	clients           *kube.Clients
	namespaceUID      types.UID   // the UID of the network's namespace, which identifies the cluster
	hasStoredName     atomic.Bool // whether the cluster stores its own member name in a ConfigMap
	storedCredentials credentials // the credentials for all members that this cluster stores; may be empty
}

func (c Contexts) open(name string) (m *Member, err error) {
	m = &Member{Name: name}
	m.config, err = c.config(name)
	if err == nil {
		m.clients, err = kube.New(m.config, c.Own.Namespace)
	}
	return m, err
}

// Inspect checks that members are reachable and distinct, and have the namespace and the CRDs.
func (c Contexts) Inspect(ctx context.Context, names []string) []*Member {
	clusters := mapConcurrently(names, func(name string) *Member {
		m, err := c.open(name)
		m.Err = err
		if err == nil {
			m.Err = m.inspect(ctx)
		}
		return m
	})
	for i, m := range clusters {
		j := slices.IndexFunc(clusters[:i], func(other *Member) bool { return other.Err == nil && other.namespaceUID == m.namespaceUID })
		if j >= 0 && m.Err == nil {
			m.Err = sameClusterError(clusters[j].Name, m.Name)
		}
	}
	return clusters
}

func (m *Member) inspect(ctx context.Context) (err error) {
	ns := m.clients.Namespace
	m.namespaceUID, err = namespaceUID(ctx, m.clients)
	if apierrors.IsNotFound(err) {
		return fault.New(fault.Config, "cluster %s has no namespace %s", m.Name, ns).
			WithAdvice("%s", remedy.Kubectl("create namespace %s", ns).InCluster(m.Name))
	}
	if err != nil {
		return m.explainError(err, "read namespace "+ns)
	}
	if err := m.checkCRDs(ctx); err != nil {
		return err
	}
	if err := m.checkStoredName(ctx); err != nil {
		return m.explainError(err, "read ConfigMap "+nameConfigMap)
	}
	m.storedCredentials, err = storedCredentials(ctx, m.clients)
	return m.explainError(err, "read Secret "+credentialsSecret)
}

func namespaceUID(ctx context.Context, c *kube.Clients) (types.UID, error) {
	ns, err := c.Kube.CoreV1().Namespaces().Get(ctx, c.Namespace, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	return ns.UID, nil
}

func (m *Member) checkCRDs(ctx context.Context) error {
	install := remedy.ForceCRDs().InCluster(m.Name)
	// Discovery lags behind CRDs that were just applied, so the resources themselves are requested.
	for _, resource := range []schema.GroupVersionResource{v1alpha1.NetworkResource, v1alpha1.LockResource} {
		_, err := m.clients.Dynamic.Resource(resource).Namespace(m.clients.Namespace).List(ctx, metav1.ListOptions{Limit: 1})
		if apierrors.IsNotFound(err) {
			return fault.New(fault.Config, "cluster %s lacks the CRDs of Rollcall", m.Name).WithAdvice("%s", install)
		}
		if err != nil {
			return m.explainError(err, "list "+resource.Resource)
		}
	}
	// UnknownFields reads the OpenAPI schema, which the API server publishes a moment after it starts to serve a CRD.
	// The call can therefore fail for a CRD that was just applied, so its error is ignored.
	if unknown, _ := crds.UnknownFields(ctx, m.clients); len(unknown) > 0 {
		return fault.New(fault.Config, "the CRDs of cluster %s are older than this plugin, and lack %s",
			m.Name, fault.Truncate(strings.Join(unknown, ", "), 300)).
			WithAdvice("%s", install)
	}
	return nil
}

// checkStoredName reads the member name that the cluster stores, and returns an error if it is the name of another member.
func (m *Member) checkStoredName(ctx context.Context) error {
	name, err := storedName(ctx, m.clients)
	if name != "" && name != m.Name {
		return sameClusterError(name, m.Name)
	}
	m.hasStoredName.Store(name != "")
	return err
}

func sameClusterError(member, name string) error {
	return fault.New(fault.Config, "context %s leads to the same cluster as member %s", name, member).
		Because("one cluster would count twice in a majority").WithAdvice("correct context %s: %s", name, remedy.Kubectl("config get-contexts"))
}

// explainError adds the cluster's name and advice to the error of a request with the user's credentials. It returns nil for a nil error.
func (m *Member) explainError(err error, action string) error {
	failure := func(code fault.Code) *fault.Error {
		return fault.New(code, "cannot %s in cluster %s", action, m.Name).Because("%w", err)
	}
	_, explained := errors.AsType[*fault.Error](err)
	switch {
	case err == nil:
		return nil
	case explained:
		return fmt.Errorf("cluster %s: %w", m.Name, err)
	case apierrors.IsUnauthorized(err):
		return fault.New(fault.Config, "cluster %s rejects the credentials of your context, which may have expired", m.Name).
			WithAdvice("log in again, and test it with: %s", remedy.Kubectl("auth whoami").InCluster(m.Name))
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err):
		return failure(fault.Config).
			WithAdvice("%s", cmp.Or(kube.AdmissionAdvice(err.Error()),
				remedy.Text("run the command as an administrator of namespace "+m.clients.Namespace)))
	}
	return failure(fault.Transient).WithAdvice("run the command again when the cluster responds: %s", remedy.Kubectl("version").InCluster(m.Name))
}

// findSelectedMember returns the member to which the selected context leads, or nil if there is none.
func (c Contexts) findSelectedMember(ctx context.Context, all []*Member) (*Member, error) {
	uid, err := namespaceUID(ctx, c.Own)
	if i := slices.IndexFunc(all, func(m *Member) bool { return m.namespaceUID == uid }); err == nil && i >= 0 {
		return all[i], nil
	}
	return nil, c.explainError(err, "read namespace "+c.Own.Namespace)
}

// explainError is Member.explainError for the selected context.
func (c Contexts) explainError(err error, action string) error {
	return (&Member{Name: c.Selected, clients: c.Own}).explainError(err, action)
}

// CheckCredentials checks that every member stores credentials for m, and that m accepts them.
func (m *Member) CheckCredentials(ctx context.Context, all []*Member) error {
	refusal := func(format string, args ...any) error {
		return fault.New(fault.Config, format, args...).WithAdvice("%s", remedy.AddCluster(m.Name).InNamespace(m.clients.Namespace))
	}
	holders := slices.DeleteFunc(slices.Clone(all), func(holder *Member) bool { return holder.Err != nil || len(holder.storedCredentials) == 0 })
	switch {
	case len(holders) == 0:
		return refusal("no member stores credentials for cluster %s", m.Name)
	case len(m.storedCredentials) > 0 && !m.hasStoredName.Load():
		return refusal("cluster %s lacks its name in ConfigMap %s", m.Name, nameConfigMap)
	}
	for _, holder := range holders {
		entry, found := holder.storedCredentials[m.Name]
		if !found {
			return refusal("cluster %s stores no credentials for cluster %s", holder.Name, m.Name)
		}
		switch err := m.testCredentials(ctx, entry.user); {
		case apierrors.IsUnauthorized(err):
			return refusal("cluster %s rejects the credentials that cluster %s stores for it, which have expired or were revoked",
				m.Name, holder.Name)
		case apierrors.IsForbidden(err):
			return refusal("the credentials that cluster %s stores for cluster %s lack permission to read the lock", holder.Name, m.Name)
		case err != nil:
			return m.explainError(err, "test the stored credentials")
		}
	}
	return nil
}

// configWithCredentials returns a client configuration for stored credentials. It uses the address of the user's context, because the stored
// address is meant for pods. It copies only inline credentials, so that data from a cluster cannot make the plugin read a file or run a
// credential plugin.
func (m *Member) configWithCredentials(user *clientcmdapi.AuthInfo) *rest.Config {
	config := rest.AnonymousClientConfig(m.config)
	config.BearerToken = user.Token
	config.CertData, config.KeyData = user.ClientCertificateData, user.ClientKeyData
	return config
}

// AsRuns returns a client configuration with the identity that Rollcall's pods have in the member. Call CheckCredentials first.
func (m *Member) AsRuns(all []*Member) *rest.Config {
	return m.configWithCredentials(m.storedAccess(all).user)
}

// Address returns the stored address at which pods reach the member. Call CheckCredentials first. The plugin never contacts that address,
// because it may be private to the clusters.
func (m *Member) Address(all []*Member) string {
	return chain.Endpoint(m.storedAccess(all).cluster.Server).String()
}

func (m *Member) storedAccess(all []*Member) clusterAccess {
	known := credentials{}
	for _, holder := range all {
		known.merge(holder)
	}
	return known[m.Name]
}

// testCredentials tests stored credentials by getting a DeploymentLock, one of Rollcall's custom resources. The object need not exist:
// NotFound shows that the request was authorized.
func (m *Member) testCredentials(ctx context.Context, user *clientcmdapi.AuthInfo) error {
	c, err := kube.New(m.configWithCredentials(user), m.clients.Namespace)
	if err != nil {
		return err
	}
	_, err = c.Dynamic.Resource(v1alpha1.LockResource).Namespace(c.Namespace).Get(ctx, rbac.CrossClusterAccount, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// Verified checks that all named members are set up, and returns clients that reach them all. The selected cluster must be one of the
// members.
func (c Contexts) Verified(ctx context.Context, names []string) (*kube.Clients, error) {
	clusters := c.Inspect(ctx, names)
	clients := map[string]*kube.Clients{}
	for _, m := range clusters {
		if m.Err != nil {
			return nil, m.Err
		}
		clients[m.Name] = m.clients
	}
	if err := cmp.Or(mapConcurrently(clusters, func(m *Member) error { return m.CheckCredentials(ctx, clusters) })...); err != nil {
		return nil, err
	}
	selectedMember, err := c.findSelectedMember(ctx, clusters)
	if err != nil {
		return nil, err
	}
	if selectedMember == nil {
		return nil, fault.New(fault.Config, "the selected context leads to none of the clusters %s", strings.Join(names, ", ")).
			WithAdvice("add --context %s", names[0])
	}
	joined := *c.Own
	joined.Cluster, joined.MemberClusters = selectedMember.Name, func() (map[string]*kube.Clients, error) { return clients, nil }
	return &joined, nil
}
