package members

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Addition is a request to add a member cluster (one of the Kubernetes clusters that a network spans), or to renew its credentials.
type Addition struct {
	Name string
	// Server is the address at which pods reach the member's API server, and TLSServerName is a name in that server's certificate. Both
	// default to the stored values, and then to the values in the user's kubeconfig context.
	Server, TLSServerName string
	// Skip names the members that are down. They keep the credentials that they already store.
	Skip []string
}

// Add creates a ServiceAccount and a token in the new member, and then stores the credentials for all members in every member. It returns the
// new member's address and the names of the updated members. Nothing changes unless every member accepts a dry run.
func (c Contexts) Add(ctx context.Context, request Addition) (server string, updated []string, err error) {
	clusters, known, err := c.inspectAllMembers(ctx, request)
	if err != nil {
		return "", nil, err
	}
	added := clusters[slices.IndexFunc(clusters, func(m *Member) bool { return m.Name == request.Name })]
	apiServer, err := request.apiServerAddress(added.config, known)
	if err != nil {
		return "", nil, err
	}
	store := func(dryRun bool) error {
		return cmp.Or(mapConcurrently(clusters, func(m *Member) error { return m.storeCredentials(ctx, known, dryRun) })...)
	}
	const asDryRun, forReal = true, false
	if _, err := added.applyAccount(ctx, asDryRun); err != nil {
		return "", nil, err
	}
	if err := store(asDryRun); err != nil {
		return "", nil, err
	}
	accountUID, err := added.applyAccount(ctx, forReal)
	if err != nil {
		return "", nil, err
	}
	tokenSecret, err := added.ensureToken(ctx, accountUID)
	if err != nil {
		return "", nil, err
	}
	apiServer.CertificateAuthorityData, err = caBundle(added.config, apiServer.Server, tokenSecret.Data[corev1.ServiceAccountRootCAKey])
	if err != nil {
		return "", nil, err
	}
	known[request.Name] = clusterAccess{apiServer, authInfoOf(tokenSecret)}
	for _, m := range clusters {
		updated = append(updated, m.Name)
	}
	slices.Sort(updated)
	return apiServer.Server, updated, store(forReal)
}

// inspectAllMembers inspects the new member and every member that the stored credentials list. It also returns the union of the credentials
// that those members store.
func (c Contexts) inspectAllMembers(ctx context.Context, request Addition) (clusters []*Member, known credentials, err error) {
	if known, err = storedCredentials(ctx, c.Own); err != nil {
		return nil, nil, c.explainError(err, "read Secret "+credentialsSecret)
	}
	// Repeat until no further member is found, because a member's list can be incomplete. Suppose that cluster A was
	// down, and was skipped, when cluster C was added. A's Secret then lacks C, and only the Secret of another member
	// leads to C.
	for count := -1; count < len(known); {
		count = len(known)
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(known)), func(name string) bool {
			return name == request.Name || slices.Contains(request.Skip, name)
		})
		clusters = c.Inspect(ctx, append(others, request.Name))
		for _, m := range clusters {
			if m.Err != nil {
				return nil, nil, request.memberError(m)
			}
			known.merge(m)
		}
	}
	for _, name := range request.Skip {
		if _, found := known[name]; !found || name == request.Name {
			return nil, nil, fault.New(fault.Config, "--skip names %+q, which is not another member", fault.Truncate(name, 253)).
				WithAdvice("correct or omit --skip")
		}
	}
	selectedMember, err := c.findSelectedMember(ctx, clusters)
	if err == nil && selectedMember == nil { // only members are updated, so the selected cluster would be left without credentials
		err = fault.New(fault.Config, "the selected context %s does not lead to a member", c.Selected).
			WithAdvice("select a member with --context, or add this cluster first: %s", remedy.AddCluster(c.Selected).InNamespace(c.Own.Namespace))
	}
	return clusters, known, err
}

// merge adds the credentials that a member stores. If two members store different credentials for cluster X, the copy
// in X itself wins. That copy is always the newest: a command that renews X's credentials may skip other members, but
// always updates X.
func (c credentials) merge(m *Member) {
	for name, entry := range m.storedCredentials {
		if _, found := c[name]; !found || name == m.Name {
			c[name] = entry
		}
	}
}

func (a Addition) memberError(m *Member) error {
	if m.Name == a.Name {
		return m.Err
	}
	return fault.MapAdvice(m.Err, func(hint remedy.Advice) remedy.Advice {
		return remedy.New("%s\nif that member is lost, add --skip %s", hint, m.Name)
	})
}

// apiServerAddress returns the address at which pods reach the new member's API server. It rejects addresses that cannot work.
func (a Addition) apiServerAddress(config *rest.Config, known credentials) (*clientcmdapi.Cluster, error) {
	const hint = "add --server https://HOST:PORT, with the address at which the pods of all members reach the API server of %s"
	cluster := &clientcmdapi.Cluster{Server: config.Host, TLSServerName: config.ServerName}
	previous, isRenewal := known[a.Name]
	if isRenewal {
		cluster = &clientcmdapi.Cluster{
			Server:        previous.cluster.Server,
			TLSServerName: previous.cluster.TLSServerName,
			ProxyURL:      previous.cluster.ProxyURL,
		}
	}
	cluster.Server, cluster.TLSServerName = cmp.Or(a.Server, cluster.Server), cmp.Or(a.TLSServerName, cluster.TLSServerName)
	serverURL, err := url.Parse(cluster.Server)
	isHTTPS := err == nil && serverURL.Scheme == "https" && serverURL.Hostname() != ""
	switch {
	case !isHTTPS || serverURL.User != nil:
		return nil, fault.New(fault.Config, "the address of cluster %s is not of the form https://HOST:PORT", a.Name).WithAdvice(hint, a.Name)
	case a.Server == "" && !isRenewal && isLocalHost(serverURL.Hostname()):
		return nil, fault.New(fault.Config, "context %s has the address %s, which no pod can reach", a.Name, cluster.Server).
			WithAdvice(hint, a.Name)
	case strings.HasPrefix(serverURL.Hostname(), "kubernetes.default"):
		return nil, fault.New(fault.Config, "%s leads each pod to its own cluster", cluster.Server).WithAdvice(hint, a.Name)
	}
	for name, other := range known {
		if name != a.Name && other.cluster.Server == cluster.Server && other.cluster.TLSServerName == cluster.TLSServerName {
			return nil, fault.New(fault.Config, "%s is the address of member %s", cluster.Server, name).WithAdvice(hint, a.Name)
		}
	}
	return cluster, nil
}

func isLocalHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	isLocalIP := err == nil && (ip.IsLoopback() || ip.IsUnspecified())
	return host == "localhost" || isLocalIP
}

// caBundle returns the CA certificates with which pods verify the API server. If the pods use the same address as the user's context, they get
// the context's certificates, which are empty if the context relies on public CAs. For another address, or for a context that skips TLS
// verification, the cluster's internal CA is added.
func caBundle(config *rest.Config, server string, clusterCA []byte) ([]byte, error) {
	config = rest.CopyConfig(config)
	if err := rest.LoadTLSFiles(config); err != nil {
		return nil, fault.New(fault.Config, "cannot read the certificates of the context").Wrap(err)
	}
	contextVerifiesServer := server == config.Host && !config.Insecure
	if contextVerifiesServer || bytes.Contains(config.CAData, clusterCA) {
		return config.CAData, nil
	}
	return slices.Concat(config.CAData, []byte("\n"), clusterCA), nil
}
