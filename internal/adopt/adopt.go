// Package adopt finds the chain nodes of a namespace and proposes the ValidatorNetwork, RBAC Role and other objects with which Rollcall
// manages them.
//
// Propose only reads: it gets Kubernetes objects, and queries the chain nodes through the API server's proxy. Applying a proposal changes no
// existing workload, Service or Secret, and sends no transaction. Propose does not see a chain node that has no pod or that the selector
// excludes, so it cannot detect that such a node shares a consensus key with another node. Only CometBFT chains are supported.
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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Options are the user's choices. Every field is optional.
type Options struct {
	// Network is the name of the ValidatorNetwork to create or extend.
	Network string
	// ChainID selects one of several chains in the namespace.
	ChainID string
	// Clusters names the Kubernetes clusters whose nodes are adopted, if the network spans several. The first cluster becomes
	// spec.clusters.default. The kube.Clients passed to Propose must be able to reach every cluster.
	Clusters []string
	// Selector limits the pods that are queried.
	Selector labels.Selector
	// RPCPort, if set, makes every selected pod count as a chain node with its RPC on this port.
	RPCPort int32
	// Spares names chain nodes without a stake that a later scale-up may stake, in that order.
	Spares []string
	// By default, all other chain nodes without a stake become followers: non-validator nodes, such as sentries, that Rollcall restarts and
	// upgrades but never stakes. NoFollowers leaves them out, except for those in Followers.
	NoFollowers bool
	// Followers names chain nodes that become followers even if they run another image or have a former validator's key.
	Followers []string
	// AutomaticRollouts lets Kubernetes deploy changed pod templates. By default, the adoption pauses the rollouts.
	AutomaticRollouts bool
	// HasOutdatedCRDs is true if the installed CRDs lack a field of this version.
	HasOutdatedCRDs bool
	// ClustersWithoutCRDs lists the clusters in which the CRDs are not installed. A proposal for them cannot be applied.
	ClustersWithoutCRDs []string
	// OperatorKeys holds the operator keys to store in Secrets, by node name.
	OperatorKeys map[string]keys.Secret
	// Stake and ChainOptions override the stake amount and the chain options that Propose detects. They apply only to a new network.
	Stake        string
	ChainOptions map[string]string
}

// Role specifies how the network treats a chain node. It is unrelated to an RBAC Role.
type Role string

// The roles.
const (
	Validator         Role = "validator" // has a stake, and is added as a validator
	Spare             Role = "spare"     // has no stake, and is added so that a scale-up can stake it
	ExistingValidator Role = "listed"    // is already a validator of the existing ValidatorNetwork
	AdditionalNode    Role = "further"   // an additional node of a validator, behind the same remote signer
	Follower          Role = "follower"  // has no stake; is restarted and upgraded, but never staked
	Ignored           Role = "ignored"   // has no stake, and stays outside the network
)

// node is a pod that runs a chain node.
type node struct {
	cluster string
	pod     *corev1.Pod
	port    int32 // RPC port
	status  chain.Node
	key     ed25519.PublicKey
	// isFuturePod is true for a pod that does not exist yet, and that the validators' shared StatefulSet will create in a scale-up. The field
	// pod is then built from the pod template.
	isFuturePod bool
	// extraNodes are the other nodes that use this node's remote signer. They are not in adoption.nodes.
	extraNodes []*node
	// signerGroup holds all nodes that use this node's remote signer, including this node. It is empty if no other node shares the key.
	signerGroup       []*node
	listedAsValidator bool // the existing network lists the pod as a validator's node
	listedAsFollower  bool // the existing network lists the pod as a follower

	name        string
	statefulSet *appsv1.StatefulSet // statefulSet and deployment are mutually exclusive
	deployment  *appsv1.Deployment

	stakingRecord chain.StakingRecord
	role          Role
	keySource     keySource
	account       string // the address of the operator key's account, if Rollcall has that key
	// newOperatorKey is the node's entry of Options.OperatorKeys.
	newOperatorKey keys.Secret
	operations     *Operations
}

func (n *node) isNewValidatorOrSpare() bool { return n.role == Validator || n.role == Spare }

// isStaked reports whether the node's key has a stake, so that it can sign now or after an unjail.
func (n *node) isStaked() bool {
	return n.stakingRecord.Status.IsEligible()
}

// adoption is the state of one call of Propose.
type adoption struct {
	Options
	clients     *kube.Clients
	*inventory                        // the objects in the cluster that the user has selected
	inventories map[string]*inventory // by cluster
	nodes       []*node
	adapter     chain.Adapter
	secrets     map[string]map[string][]byte // cache of Secret data, by CLUSTER/NAME

	existing *v1alpha1.ValidatorNetwork // nil for a new network
	network  *v1alpha1.ValidatorNetwork // the proposed network
	// sharedSet is the StatefulSet that runs all validators, or nil if each validator has its own workload.
	sharedSet   *appsv1.StatefulSet
	newServices []*corev1.Service
	newSecrets  []*corev1.Secret
	hazards     []diag.Finding
	edits       []string // describes the changes to the network, other than new validators
	otherChains []*node  // nodes that are left out because they run another chain

	workloads       *workload.NodeStates // the pods and workloads of the proposed network
	checker         restartcheck.Checker
	needsInspection bool           // some pod does not show where its node keeps the data
	recoveryHazards []diag.Finding // what would hinder an upgrade or a recovery
	totalPower      int64
	protections
}

// Propose examines the namespace and returns the changes that adopting its chain nodes would make.
func Propose(ctx context.Context, clients *kube.Clients, options Options) (*Proposal, error) {
	a := &adoption{Options: options, clients: clients, secrets: map[string]map[string][]byte{}}
	err := runStages(ctx,
		a.takeInventory,
		a.findNodes,
		a.checkSharedKeys,
		a.findNetwork,
		a.groupSharedKeys,
		a.queryChain,
		a.readTotalPower,
		a.checkNamesAcrossClusters,
		a.assignRoles,
		a.findKeys,
		a.writeSpec,
		a.checkFutureSpares,
		a.checkOperatorKeys,
		a.listWorkloads,
		a.planProtections,
		a.findHazards,
		a.predictOperations,
	)
	if err != nil {
		return nil, err
	}
	return a.proposal(), nil
}

// writeSpec writes all chain nodes into the spec of the proposed network.
func (a *adoption) writeSpec(ctx context.Context) error {
	return runStages(ctx,
		a.removePromotedFollowers,
		a.assignFollowers,
		a.writeValidators,
		a.writeExtraNodes,
		a.writeFollowers,
		a.replaceSelectors,
		a.allowAutomaticRollouts,
	)
}

func runStages(ctx context.Context, stages ...func(context.Context) error) error {
	for _, stage := range stages {
		if err := stage(ctx); err != nil {
			return err
		}
	}
	return nil
}

// layout returns the proposed network's mapping between node names and ordinals, which are the nodes' numbers in the
// network.
func (a *adoption) layout() roster.Layout { return a.layoutOf(a.network) }

// layoutOf returns the mapping between node names and ordinals for the network n.
func (a *adoption) layoutOf(n *v1alpha1.ValidatorNetwork) roster.Layout {
	if a.sharedSet != nil {
		return workload.NodeStatesOf(roster.LayoutOf(n), a.sharedSet).Layout
	}
	return roster.LayoutOf(n)
}

// nodesWithRole returns the nodes that have one of the roles.
func (a *adoption) nodesWithRole(roles ...Role) []*node {
	return slices.DeleteFunc(slices.Clone(a.nodes), func(chainNode *node) bool { return !slices.Contains(roles, chainNode.role) })
}

// nodeNamed returns the node that has this name or, failing that, this pod name. It returns nil if there is none.
func (a *adoption) nodeNamed(name string) *node {
	for _, matches := range []func(*node) bool{
		func(chainNode *node) bool { return chainNode.name == name },
		func(chainNode *node) bool { return chainNode.pod.Name == name },
	} {
		if i := slices.IndexFunc(a.nodes, matches); i >= 0 {
			return a.nodes[i]
		}
	}
	return nil
}

func (a *adoption) unknownNodeError(flag, name string) error {
	return fault.New(fault.Config, "%s names %+q, which is not a running node of chain %s", flag, fault.Truncate(name, 80), a.chainID()).
		WithAdvice("use one of these names: %s", strings.Join(namesOf(a.nodes), ", "))
}

func (a *adoption) chainID() string { return a.nodes[0].status.ChainID }

func namesOf(nodes []*node) []string {
	names := make([]string, len(nodes))
	for i, chainNode := range nodes {
		names[i] = chainNode.name
	}
	return names
}
