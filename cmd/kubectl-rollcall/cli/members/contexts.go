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
	// Own are the clients of the selected context, and Selected is its name.
	Own      *kube.Clients
	Selected string
	// As is the identity that the command line impersonates, if any.
	As rest.ImpersonationConfig
}

func (c Contexts) config(name string) (*rest.Config, error) {
	if c.Kubeconfig.Contexts[name] == nil {
		return nil, fault.New(fault.Config, "your kubeconfig has no context named %+q", fault.Clip(name, 253)).
			Hint("give the member's context that name: %s", remedy.Kubectl("config rename-context CONTEXT %s", name))
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(c.Kubeconfig, name, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err != nil {
		return nil, fault.New(fault.Config, "cannot load context %s", name).Because("%w", err).
			Hint("correct it, and test it with: %s", remedy.Kubectl("version").InCluster(name))
	}
	if c.As.UserName != "" {
		config.Impersonate = c.As
	}
	config.Timeout = c.Own.Timeout()
	kube.FailFast(config)
	return config, kube.Login(config, kube.MemberLoginTimeout)
}

// Reach implements step.Reach. It returns the selected cluster's member name, and the clients of all members. If all
// validators run in one cluster, the contexts are optional: unless a majority of the members responds, Reach returns
// no clients, and the network is read from the selected cluster alone.
func (c Contexts) Reach(ctx context.Context, n *v1alpha1.ValidatorNetwork) (string, map[string]*kube.Clients) {
	names := n.Spec.Clusters.Names
	if !roster.OrderOf(n).Spread() && !c.reachesMajority(ctx, names) {
		return "", nil
	}
	own, err := storedName(ctx, c.Own)
	if err != nil || own == "" { // a viewer may not read ConfigMaps
		own = c.Selected
	}
	if !slices.Contains(names, own) {
		own = ""
	}
	return own, c.Clients(own, names)
}

func (c Contexts) reachesMajority(ctx context.Context, names []string) bool {
	errs := each(names, func(name string) error {
		_, err := c.clients(name).Dynamic.Resource(v1alpha1.NetworkResource).Namespace(c.Own.Namespace).
			List(ctx, metav1.ListOptions{Limit: 1})
		return err
	})
	return len(slices.DeleteFunc(errs, func(err error) bool { return err != nil })) >= kube.Majority(len(names))
}

// Clients returns the clients of the named members. own is the name of the selected cluster. It sends no request.
// The clients of a member without a usable context fail every request, as if the member were down.
func (c Contexts) Clients(own string, names []string) map[string]*kube.Clients {
	all := map[string]*kube.Clients{}
	for _, name := range names {
		if name == own {
			all[name] = c.Own
		} else {
			all[name] = c.clients(name)
		}
	}
	return all
}

func (c Contexts) clients(name string) *kube.Clients {
	m, err := c.open(name)
	if err != nil {
		return kube.Failing(err, c.Own.Namespace)
	}
	config := rest.CopyConfig(m.config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &nameCheckTransport{member: m, next: next} })
	clients, err := kube.New(config, c.Own.Namespace)
	if err != nil {
		return kube.Failing(err, c.Own.Namespace)
	}
	return clients
}

// each calls do for all items concurrently, so that several members that are down cost one timeout.
func each[T, R any](items []T, do func(T) R) []R {
	return concurrent.Map(items, len(items), do)
}
