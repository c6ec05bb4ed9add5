// Package adopt finds the chain nodes of a namespace and proposes the ValidatorNetwork, Role and
// other objects with which Rollcall manages them.
//
// Propose only reads: Kubernetes objects, and the nodes through the API server's proxy. Applying a
// proposal changes no existing workload, Service or Secret, and sends no transaction. A node that
// has no pod, or that the selector excludes, is not seen, so its key is not compared with the
// others. Only CometBFT chains are supported.
package adopt

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Options are the user's choices. All may be omitted.
type Options struct {
	// Network is the name of the ValidatorNetwork to create or extend.
	Network string
	// ChainID selects one of several chains in the namespace.
	ChainID string
	// Clusters are the members whose nodes are adopted; the first one becomes the default. The clients
	// must reach all of them.
	Clusters []string
	// Selector limits the pods that are queried.
	Selector labels.Selector
	// RPCPort makes every selected pod a node with this port.
	RPCPort int32
	// Spares name the nodes without a stake that become candidates, in the order of joining.
	Spares []string
	// NoFollowers leaves out the other nodes without a stake, except those that Followers names.
	NoFollowers bool
	// Followers name nodes that become followers, even with another image or a former validator's key.
	Followers []string
	// PauseRollouts is true if the caller will call Proposal.Pause.
	PauseRollouts bool
	// OlderCRDs is true if the API server does not store followers, Deployments and operators' pods.
	OlderCRDs bool
	// WithoutCRDs are the clusters that cannot have a network yet. Such a proposal cannot be applied.
	WithoutCRDs []string
	// OperatorKeys are to be stored in Secrets, by the name of the node.
	OperatorKeys map[string]keys.Secret
	// Stake and ChainOptions replace the proposed values of a new network.
	Stake        string
	ChainOptions map[string]string
}

// Role is what a node is to the network.
type Role string

// The roles.
const (
	Validator Role = "validator" // has a stake, and is added as a member
	Spare     Role = "spare"     // has no stake, and is added as a candidate
	Listed    Role = "listed"    // the network describes it already
	Further   Role = "further"   // shares the remote signer of the node before it
	Follower  Role = "follower"  // has no stake, and is never staked
	Ignored   Role = "ignored"   // has no stake, and stays outside the network
)

// node is a pod that runs a chain node.
type node struct {
	cluster string
	pod     *corev1.Pod
	port    int32 // of its RPC
	status  chain.Node
	key     ed25519.PublicKey
	// absent is true for a future pod of a shared StatefulSet. pod is then built from the template.
	absent bool
	// further are the other nodes behind its remote signer. They are not in adoption.nodes.
	further []*node
	// siblings are all nodes behind that signer, if there are several.
	siblings []*node
	// described is true if the existing network has its pod as a validator's node, and follows if as a follower.
	described, follows bool

	name       string
	set        *appsv1.StatefulSet // at most one of set and deployment
	deployment *appsv1.Deployment

	record  chain.Record
	role    Role
	source  keySource
	account string // of the operator key, if there is one
	// newOperatorKey was given by the user.
	newOperatorKey keys.Secret
	operations     *Operations
}

func (v *node) added() bool { return v.role == Validator || v.role == Spare }

// staked reports whether the node's key has a stake that it can sign with, now or after an unjail.
func (v *node) staked() bool {
	return v.record.Status.Eligible()
}

// adoption is the state of one call of Propose.
type adoption struct {
	Options
	clients     *kube.Clients
	*inventory                        // of the clients' own cluster
	inventories map[string]*inventory // by cluster
	nodes       []*node
	adapter     chain.Adapter
	// outdated is why the network can have no followers, Deployments and operators' pods; empty if it can.
	outdated string
	secrets  map[string]map[string][]byte // that were read, by CLUSTER/NAME

	existing *v1alpha1.ValidatorNetwork // nil for a new network
	network  *v1alpha1.ValidatorNetwork // as it is proposed
	// shared is the StatefulSet of all validators; nil if each has its own workload.
	shared      *appsv1.StatefulSet
	newServices []*corev1.Service
	newSecrets  []*corev1.Secret
	hazards     []Hazard
	edits       []string // of the network, beside new validators
	otherChains []*node

	units       *workload.Units // of the proposed network
	checker     restartcheck.Checker
	emergencies hazard.Report
	totalPower  int64
	unpaused    []int // one node of each StatefulSet whose rollout can be paused
}

// Propose examines the namespace and returns what adopting its nodes would apply.
func Propose(ctx context.Context, c *kube.Clients, o Options) (*Proposal, error) {
	a := &adoption{Options: o, clients: c, secrets: map[string]map[string][]byte{}}
	err := inOrder(ctx,
		a.takeInventory, a.findNodes, a.checkSharedKeys, a.findNetwork, a.groupSharedKeys, a.queryChain, a.readPower, a.separateNames, a.assignRoles,
		a.findKeys, a.describeAll, a.checkFutureSpares, a.checkOperatorKeys, a.listUnits, a.findHazards, a.predictOperations,
	)
	if err != nil {
		return nil, err
	}
	return a.proposal(), nil
}

// describeAll completes the proposed network.
func (a *adoption) describeAll(ctx context.Context) error {
	return inOrder(ctx, a.releaseFollowers, a.assignFollowers, a.describe, a.describeFurtherNodes, a.describeFollowers, a.replaceSelectors)
}

func inOrder(ctx context.Context, stages ...func(context.Context) error) error {
	for _, stage := range stages {
		if err := stage(ctx); err != nil {
			return err
		}
	}
	return nil
}

// order returns who the validators of the proposed network are.
func (a *adoption) order() roster.Order { return a.orderOf(a.network) }

func (a *adoption) orderOf(n *v1alpha1.ValidatorNetwork) roster.Order {
	if a.shared != nil {
		return workload.UnitsOf(roster.OrderOf(n), a.shared).Order
	}
	return roster.OrderOf(n)
}

// with returns the nodes that have one of the roles.
func (a *adoption) with(roles ...Role) []*node {
	return slices.DeleteFunc(slices.Clone(a.nodes), func(v *node) bool { return !slices.Contains(roles, v.role) })
}

// find returns the node with a name, or with a pod of that name; nil if there is none.
func (a *adoption) find(name string) *node {
	for _, matches := range []func(*node) bool{
		func(v *node) bool { return v.name == name },
		func(v *node) bool { return v.pod.Name == name },
	} {
		if i := slices.IndexFunc(a.nodes, matches); i >= 0 {
			return a.nodes[i]
		}
	}
	return nil
}

func (a *adoption) unknown(flag, name string) error {
	return fault.New(fault.Config, "%s names %+q, which is not a running node of chain %s", flag, fault.Clip(name, 80), a.chainID()).
		Hint("use one of these names: %s", strings.Join(namesOf(a.nodes), ", "))
}

func (a *adoption) chainID() string { return a.nodes[0].status.ChainID }

func namesOf(nodes []*node) []string {
	names := make([]string, len(nodes))
	for i, v := range nodes {
		names[i] = v.name
	}
	return names
}
