package step

import (
	"log/slog"
	"os"
	"time"

	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Substitutes replace the cluster, the chain and the environment variables of a session, and of every step that the
// session starts. The test simulator uses them to execute several operations in one process.
type Substitutes struct {
	Clients *kube.Clients
	// Adapter returns the chain adapter that queries the endpoints. If the network spans several Kubernetes clusters,
	// the function must look for each endpoint in the cluster in which the network places that chain node.
	Adapter func(*v1alpha1.ValidatorNetwork, []chain.Endpoint) (chain.Adapter, error)
	// Load fills the configuration of a step, in place of LoadFromEnvironment.
	Load func(config any) error
}

// Open returns a session that uses the substitutes. Steps use config to create any Kubernetes client that subs.Clients
// does not include.
func (subs *Substitutes) Open(step string, common Common, config *rest.Config, log *slog.Logger) *Session {
	s := &Session{
		restartCheckCache: &restartcheck.Cache{}, Step: step, Common: common, Config: config, Now: time.Now,
		Out: os.Stdout, Collector: census.Collector{Clients: subs.Clients}, substitutes: subs,
	}
	s.SetLogger(log)
	return s
}

// connect opens the session of another step in the same cluster.
func (s *Session) connect(step string) (*Session, error) {
	if s.substitutes != nil {
		return s.substitutes.Open(step, s.Common, s.Config, s.baseLog), nil
	}
	return Connect(step, s.Common, s.Config, s.Clients.Namespace, s.baseLog)
}

// newAdapter returns the adapter of a network's chain.
func (s *Session) newAdapter(n *v1alpha1.ValidatorNetwork, endpoints []chain.Endpoint, clientOptions ...comet.Option) (chain.Adapter, error) {
	if s.substitutes != nil {
		return s.substitutes.Adapter(n, endpoints)
	}
	return adapters.FromSpec(n.Spec, endpoints, clientOptions...)
}

// loadConfig fills the configuration of a step that runs in this session's process.
func (s *Session) loadConfig(config any) error {
	if s.substitutes != nil {
		return s.substitutes.Load(config)
	}
	return LoadFromEnvironment(config)
}
