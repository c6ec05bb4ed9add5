// Package members connects the plugin to the member clusters of a network that spans several Kubernetes clusters. It
// checks them, and sets up the credentials with which Rollcall's pods reach them.
//
// A member is reached through the user's kubeconfig context of the same name. No other context is loaded or
// contacted, and the user's own credentials are never stored.
package members

import (
	"context"
	"net/http"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Contexts are the user's connections to member clusters.
type Contexts struct {
	Kubeconfig clientcmdapi.Config
	// Own are the clients of the context that the command line selects, and Selected is that context's name.
	Own      *kube.Clients
	Selected string
	// As is the identity that the command line impersonates, if any.
	As rest.ImpersonationConfig
}

func (c Contexts) config(name string) (*rest.Config, error) {
	if c.Kubeconfig.Contexts[name] == nil {
		return nil, fault.New(fault.Config, "your kubeconfig has no context named %+q", fault.Truncate(name, 253)).
			WithAdvice("give the member's context that name: %s", remedy.Kubectl("config rename-context CONTEXT %s", name))
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(c.Kubeconfig, name, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err != nil {
		return nil, fault.New(fault.Config, "cannot load context %s", name).Because("%w", err).
			WithAdvice("correct it, and test it with: %s", remedy.Kubectl("version").InCluster(name))
	}
	if c.As.UserName != "" {
		config.Impersonate = c.As
	}
	config.Timeout = c.Own.Timeout()
	kube.EnableFailFast(config)
	return config, kube.Login(config, kube.MemberLoginTimeout)
}

// Reach returns the member name of the cluster that the command line selects, and the clients of all members. A step.Session calls it when
// a network spans several clusters.
//
// If all validators run in one cluster, the user need not have contexts for the other members. For such a network,
// Reach first tests the contexts. If no majority of the members responds, it returns no clients, and the caller reads
// the network from the selected cluster alone.
func (c Contexts) Reach(ctx context.Context, n *v1alpha1.ValidatorNetwork) (string, map[string]*kube.Clients) {
	names := n.Spec.Clusters.Names
	if !roster.LayoutOf(n).IsMultiCluster() && !c.reachesMajority(ctx, names) {
		return "", nil
	}
	selectedName, err := storedName(ctx, c.Own)
	if err != nil || selectedName == "" { // a user with read-only access may lack permission to read ConfigMaps
		selectedName = c.Selected
	}
	if !slices.Contains(names, selectedName) {
		selectedName = ""
	}
	return selectedName, c.Clients(selectedName, names)
}

func (c Contexts) reachesMajority(ctx context.Context, names []string) bool {
	errs := mapConcurrently(names, func(name string) error {
		_, err := c.clientsForMember(name).Dynamic.Resource(v1alpha1.NetworkResource).Namespace(c.Own.Namespace).
			List(ctx, metav1.ListOptions{Limit: 1})
		return err
	})
	return len(slices.DeleteFunc(errs, func(err error) bool { return err != nil })) >= kube.Majority(len(names))
}

// Clients returns the clients of the named members, and sends no request. selectedName is the name of the selected cluster. The clients of a
// member without a usable context fail every request, as if the member were down.
func (c Contexts) Clients(selectedName string, names []string) map[string]*kube.Clients {
	all := map[string]*kube.Clients{}
	for _, name := range names {
		if name == selectedName {
			all[name] = c.Own
		} else {
			all[name] = c.clientsForMember(name)
		}
	}
	return all
}

func (c Contexts) clientsForMember(name string) *kube.Clients {
	m, err := c.open(name)
	if err != nil {
		return kube.NewFailingClients(err, c.Own.Namespace)
	}
	config := rest.CopyConfig(m.config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &nameCheckTransport{member: m, next: next} })
	clients, err := kube.New(config, c.Own.Namespace)
	if err != nil {
		return kube.NewFailingClients(err, c.Own.Namespace)
	}
	return clients
}

// mapConcurrently calls do for all items at once, so that several members that are down cost only one timeout.
func mapConcurrently[T, R any](items []T, do func(T) R) []R {
	return concurrent.Map(items, len(items), do)
}
