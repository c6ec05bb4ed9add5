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

// Addition is a request to add a member cluster, or to renew its credentials.
type Addition struct {
	Name string
	// Server is the member's API server as pods reach it, and TLSServerName a name in its certificate.
	// Both default to the stored values, and then to those of the context.
	Server, TLSServerName string
	// Skip names the members that are down, and keep their present credentials.
	Skip []string
}

// Add creates a member's account and token, and stores the credentials of all members in each of them. It
// returns the member's address and the updated members. Nothing changes unless all accept a dry run.
func (c Contexts) Add(ctx context.Context, a Addition) (server string, updated []string, err error) {
	all, known, err := c.gather(ctx, a)
	if err != nil {
		return "", nil, err
	}
	added := all[slices.IndexFunc(all, func(m *Member) bool { return m.Name == a.Name })]
	cluster, err := a.address(added.config, known)
	if err != nil {
		return "", nil, err
	}
	store := func(dryRun bool) error {
		return cmp.Or(each(all, func(m *Member) error { return m.store(ctx, known, dryRun) })...)
	}
	if _, err := added.applyAccount(ctx, true); err != nil {
		return "", nil, err
	}
	if err := store(true); err != nil {
		return "", nil, err
	}
	account, err := added.applyAccount(ctx, false)
	if err != nil {
		return "", nil, err
	}
	token, err := added.token(ctx, account)
	if err != nil {
		return "", nil, err
	}
	cluster.CertificateAuthorityData, err = caBundle(added.config, cluster.Server, token.Data[corev1.ServiceAccountRootCAKey])
	if err != nil {
		return "", nil, err
	}
	known[a.Name] = access{cluster, userOf(token)}
	for _, m := range all {
		updated = append(updated, m.Name)
	}
	slices.Sort(updated)
	return cluster.Server, updated, store(false)
}

// gather inspects the new member and every member that the stored credentials list, and merges the credentials that
// those members store.
func (c Contexts) gather(ctx context.Context, a Addition) (all []*Member, known credentials, err error) {
	if known, err = storedCredentials(ctx, c.Own); err != nil {
		return nil, nil, c.explain(err, "read Secret "+credentialsSecret)
	}
	// Repeat until no further member is found. A member that was skipped earlier stores an incomplete list.
	for count := -1; count < len(known); {
		count = len(known)
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(known)), func(name string) bool {
			return name == a.Name || slices.Contains(a.Skip, name)
		})
		all = c.Inspect(ctx, append(others, a.Name))
		for _, m := range all {
			if m.Err != nil {
				return nil, nil, a.errorOf(m)
			}
			known.merge(m)
		}
	}
	for _, name := range a.Skip {
		if _, found := known[name]; !found || name == a.Name {
			return nil, nil, fault.New(fault.Config, "--skip names %+q, which is not another member", fault.Clip(name, 253)).
				Hint("correct or omit --skip")
		}
	}
	own, err := c.selected(ctx, all)
	if err == nil && own == nil { // the selected cluster and the new member would not get each other's credentials
		err = fault.New(fault.Config, "the selected context %s does not lead to a member", c.Selected).
			Hint("select a member with --context, or add this cluster first: %s", remedy.AddCluster(c.Selected).In(c.Own.Namespace))
	}
	return all, known, err
}

// merge adds the credentials that a member stores. A member's entry for itself takes precedence: it is always the
// newest, because a renewal cannot skip the member that it renews.
func (all credentials) merge(m *Member) {
	for name, entry := range m.stored {
		if _, found := all[name]; !found || name == m.Name {
			all[name] = entry
		}
	}
}

func (a Addition) errorOf(m *Member) error {
	if m.Name == a.Name {
		return m.Err
	}
	return fault.MapHints(m.Err, func(hint remedy.Advice) remedy.Advice {
		return remedy.New("%s\nif that member is lost, add --skip %s", hint, m.Name)
	})
}

// address returns where pods reach the member's API server.
func (a Addition) address(config *rest.Config, known credentials) (*clientcmdapi.Cluster, error) {
	const hint = "add --server https://HOST:PORT, with the address at which the pods of all members reach the API server of %s"
	cluster := &clientcmdapi.Cluster{Server: config.Host, TLSServerName: config.ServerName}
	previous, renewal := known[a.Name]
	if renewal {
		cluster = &clientcmdapi.Cluster{
			Server:        previous.cluster.Server,
			TLSServerName: previous.cluster.TLSServerName,
			ProxyURL:      previous.cluster.ProxyURL,
		}
	}
	cluster.Server, cluster.TLSServerName = cmp.Or(a.Server, cluster.Server), cmp.Or(a.TLSServerName, cluster.TLSServerName)
	u, err := url.Parse(cluster.Server)
	isHTTPS := err == nil && u.Scheme == "https" && u.Hostname() != ""
	switch {
	case !isHTTPS || u.User != nil:
		return nil, fault.New(fault.Config, "the address of cluster %s is not of the form https://HOST:PORT", a.Name).Hint(hint, a.Name)
	case a.Server == "" && !renewal && isLocalHost(u.Hostname()):
		return nil, fault.New(fault.Config, "context %s has the address %s, which no pod can reach", a.Name, cluster.Server).
			Hint(hint, a.Name)
	case strings.HasPrefix(u.Hostname(), "kubernetes.default"):
		return nil, fault.New(fault.Config, "%s leads each pod to its own cluster", cluster.Server).Hint(hint, a.Name)
	}
	for name, other := range known {
		if name != a.Name && other.cluster.Server == cluster.Server && other.cluster.TLSServerName == cluster.TLSServerName {
			return nil, fault.New(fault.Config, "%s is the address of member %s", cluster.Server, name).Hint(hint, a.Name)
		}
	}
	return cluster, nil
}

func isLocalHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	isLocalIP := err == nil && (ip.IsLoopback() || ip.IsUnspecified())
	return host == "localhost" || isLocalIP
}

// caBundle returns the CA certificates with which pods verify the API server. For the context's own address, those
// are the context's certificates, which are empty if it relies on public CAs. For another address, or an insecure
// context, the cluster's internal CA is added.
func caBundle(config *rest.Config, server string, clusterCA []byte) ([]byte, error) {
	config = rest.CopyConfig(config)
	if err := rest.LoadTLSFiles(config); err != nil {
		return nil, fault.New(fault.Config, "cannot read the certificates of the context").Wrap(err)
	}
	if server == config.Host && !config.Insecure || bytes.Contains(config.CAData, clusterCA) {
		return config.CAData, nil
	}
	return slices.Concat(config.CAData, []byte("\n"), clusterCA), nil
}
