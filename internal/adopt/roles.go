package adopt

import (
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides which ValidatorNetwork the adoption creates or extends, and which Role each chain node gets in it. A node with a stake
// becomes a validator. A node without a stake becomes a spare if the user wants a later scale-up to stake it.

func (in *inventory) networkNamed(name string) *v1alpha1.ValidatorNetwork {
	if i := slices.IndexFunc(in.networks, func(n *v1alpha1.ValidatorNetwork) bool { return n.Name == name }); i >= 0 {
		return in.networks[i]
	}
	return nil
}

// findNetwork decides which ValidatorNetwork is created or extended. It marks the nodes that this network already lists, and drops the nodes
// that belong to other networks.
func (a *adoption) findNetwork(ctx context.Context) error {
	chainID := a.chainID()
	networksOfChain := slices.DeleteFunc(a.allNetworks().networks, func(n *v1alpha1.ValidatorNetwork) bool { return n.Spec.Chain.ChainID != chainID })
	if len(networksOfChain) == 0 {
		if err := a.checkNotRelaunched(); err != nil {
			return err
		}
	}
	if err := a.chooseNetwork(networksOfChain); err != nil {
		return err
	}
	if err := a.rereadExistingFromAllClusters(ctx); err != nil {
		return err
	}
	if a.existing != nil {
		if err := a.markExistingNodes(ctx); err != nil {
			return err
		}
	}
	for _, cluster := range a.clusters() {
		for _, n := range a.inventoryOf(cluster).networks {
			if n.Name == a.Network || n.Spec.Chain.ChainID != chainID {
				continue
			}
			if err := a.dropNodesOf(ctx, n, cluster); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNotRelaunched returns an error if the nodes' workloads belong to a ValidatorNetwork with another chain ID, as after a relaunch of the
// chain. A second network would not be allowed to change those workloads.
func (a *adoption) checkNotRelaunched() error {
	for _, n := range a.allNetworks().networks {
		layout := roster.LayoutOf(n)
		inSet := func(chainNode *node) bool {
			return !layout.HasNamedValidators() && chainNode.statefulSet != nil && chainNode.statefulSet.Name == layout.StatefulSetPattern()
		}
		listed := func(o int) bool { return nodeAt(layout, o, a.nodes) != nil }
		if slices.ContainsFunc(a.nodes, inSet) || slices.ContainsFunc(roster.WithoutFollowers(layout.NamedNodes()), listed) {
			return fault.New(fault.Refused, "the nodes run chain %s, but their workloads belong to ValidatorNetwork %s of chain %s",
				a.chainID(), n.Name, n.Spec.Chain.ChainID).
				WithAdvice("to keep that network for the new chain, run %s; otherwise delete it first: %s",
					remedy.ForgetChain().ForNetwork(n.Namespace, n.Name), remedy.DeleteNetwork(n.Namespace, n.Name))
		}
	}
	return nil
}

// dropNodesOf removes the nodes that belong to another ValidatorNetwork. cluster is where that network is stored.
func (a *adoption) dropNodesOf(ctx context.Context, n *v1alpha1.ValidatorNetwork, cluster string) error {
	if n.Spec.Clusters != nil && roster.LayoutOf(n).IsMultiCluster() && len(a.Clusters) == 0 {
		return fault.New(fault.Config, "ValidatorNetwork %s has validators of this chain in several clusters", n.Name).
			WithAdvice("add --clusters %s", strings.Join(n.Spec.Clusters.Names, ","))
	}
	workloads, err := workload.New(a.clients.ForCluster(cluster), n).List(ctx)
	if err != nil {
		return err
	}
	for _, pod := range workloads.Pods() {
		if i := slices.IndexFunc(a.nodes, func(chainNode *node) bool { return chainNode.runsInPod(pod, cluster) }); i >= 0 {
			key := a.nodes[i].status.Address // all nodes with this consensus key belong to that network
			a.nodes = slices.DeleteFunc(a.nodes, func(chainNode *node) bool { return chainNode.status.Address == key })
		}
	}
	if len(a.nodes) == 0 {
		return fault.New(fault.Refused, "the nodes of chain %s belong to ValidatorNetwork %s, so %s must not manage them",
			n.Spec.Chain.ChainID, n.Name, a.Network).
			WithAdvice("to add validators to that network: add --network %s", n.Name)
	}
	return nil
}

// chooseNetwork sets the network's name. networksOfChain are the existing networks with the nodes' chain ID.
func (a *adoption) chooseNetwork(networksOfChain []*v1alpha1.ValidatorNetwork) error {
	switch {
	case a.Network != "":
	case len(networksOfChain) > 1:
		return fault.New(fault.Config, "ValidatorNetworks %s and %s both manage chain %s", networksOfChain[0].Name, networksOfChain[1].Name, a.chainID()).
			WithAdvice("add --network NAME")
	case len(networksOfChain) == 1:
		a.Network = networksOfChain[0].Name
	default:
		a.Network = dnsLabel(a.chainID())
	}
	a.existing = a.allNetworks().networkNamed(a.Network)
	switch n := a.existing; {
	case n == nil && validation.IsDNS1123Label(a.Network) != nil:
		return fault.New(fault.Config, "%+q is not a valid name for a ValidatorNetwork", fault.Truncate(a.Network, 80)).
			WithAdvice("add --network NAME, with at most 63 lowercase letters, digits and hyphens")
	case n == nil:
	case !slices.Contains(networksOfChain, n):
		return fault.New(fault.Config, "ValidatorNetwork %s manages chain %s, not %s", n.Name, n.Spec.Chain.ChainID, a.chainID()).
			WithAdvice("add --network with another name")
	case !adapters.IsAdoptable(n.Spec.Chain):
		return fault.New(fault.Config, "adopt extends only networks with the cosmos adapter, which %s does not use", n.Name).
			WithAdvice("add the validators manually: %s", edit.Network(a.existing))
	case a.Stake != "" || len(a.ChainOptions) > 0:
		return fault.New(fault.Config, "--stake and --chain-option apply only to a new network, but ValidatorNetwork %s exists", n.Name).
			WithAdvice("%s", edit.Network(a.existing))
	}
	return nil
}

// markExistingNodes finds the nodes that the existing network already lists. It gives them their names in that network, and gives the
// validators among them the role ExistingValidator. A pod of a shared StatefulSet beyond the desired count is treated as new, unless
// spec.retired lists it. (That field names the nodes that the desired count skips.)
//
// It matches the pods against the spec directly. Listing the network's workloads is not possible yet, because that fails for a StatefulSet
// with a pod that the network does not list.
func (a *adoption) markExistingNodes(ctx context.Context) error {
	layout, err := workload.New(a.clients, a.existing).Layout(ctx)
	if err != nil {
		return err
	}
	ordinals := layout.NamedNodes()
	sets := a.inventoryOf(layout.Cluster(0)).sets
	if i := slices.IndexFunc(sets, func(s appsv1.StatefulSet) bool { return s.Name == layout.StatefulSetPattern() }); i >= 0 {
		a.sharedSet = &sets[i]
		ordinals = ordinals.Union(workload.NodeStatesOf(layout, a.sharedSet).ExpectedValidators())
	}
	// The error means that the spec has too few names. It is ignored here, because the reconcile step reports it.
	desired, _ := layout.ValidatorsForCount(int(network.TargetCount(a.existing, network.CountInputs{})))
	for _, ordinal := range ordinals {
		chainNode := nodeAt(layout, ordinal, a.nodes)
		if chainNode == nil || chainNode.listedAsValidator { // if the spec lists a pod twice, listWorkloads returns the error later
			continue
		}
		chainNode.name = layout.Name(ordinal)
		chainNode.listedAsFollower = roster.IsFollower(ordinal)
		chainNode.listedAsValidator = !chainNode.listedAsFollower
		counted := layout.HasNamedValidators() || desired.Has(ordinal) || layout.IsRetired(ordinal)
		if !roster.IsAuxiliary(ordinal) && counted { // an auxiliary node is a follower, or an additional node behind a remote signer
			chainNode.role = ExistingValidator
		}
	}
	a.sortNodes()
	return nil
}

// assignRoles decides what each new node becomes, and whether the validators share a StatefulSet.
func (a *adoption) assignRoles(context.Context) (err error) {
	for _, chainNode := range a.nodes {
		switch {
		case chainNode.role == ExistingValidator:
		case chainNode.isStaked():
			chainNode.role = Validator
		case chainNode.listedAsFollower:
			chainNode.role = Follower
		default:
			chainNode.role = Ignored
		}
	}
	if a.existing == nil && len(a.nodesWithRole(Validator)) == 0 {
		return fault.New(fault.Refused, "no node of chain %s has a stake, so there is no validator to adopt", a.chainID()).
			Because("the chain has no staked validator with the consensus key of %s", strings.Join(namesOf(a.nodes), ", ")).
			WithAdvice("to create a first validator, see docs/guides/join-a-network.md")
	}
	var namesWithoutPod []string
	for _, name := range a.Spares {
		if chainNode := a.nodeNamed(name); chainNode == nil {
			namesWithoutPod = append(namesWithoutPod, name)
		} else if err := a.makeSpare(chainNode); err != nil {
			return err
		}
	}
	if a.existing == nil {
		if a.sharedSet, err = a.findSharedSet(a.nodesWithRole(Validator, Spare)); err != nil {
			return err
		}
	}
	for _, name := range namesWithoutPod {
		if err := a.addFutureSpare(name); err != nil {
			return err
		}
	}
	return a.checkNewNodeConflicts()
}

// makeSpare marks a node without a stake as a spare, which a later scale-up may stake.
func (a *adoption) makeSpare(chainNode *node) error {
	switch {
	case a.existing != nil && chainNode.role == ExistingValidator && slices.Contains(roster.RetiredNames(a.existing), chainNode.name):
		return fault.New(fault.Config, "%s is retired, so it cannot be a spare", chainNode.name).WithAdvice("to stake it: %s", remedy.Reinstate(chainNode.name))
	case chainNode.role == ExistingValidator:
		return nil
	case chainNode.role == Validator:
		return fault.New(fault.Config, "%s has a stake, so it is a validator and not a spare", chainNode.name).WithAdvice("omit --spare %s", chainNode.name)
	case chainNode.stakingRecord.Status == chain.Tombstoned:
		return fault.New(fault.Refused, "%s is tombstoned: its key double-signed and can never be staked again", chainNode.name).
			WithAdvice("give the node a new consensus key and an empty volume")
	}
	chainNode.role = Spare
	return nil
}

// addFutureSpare adds a spare whose pod the validators' shared StatefulSet has yet to create.
func (a *adoption) addFutureSpare(name string) error {
	if a.nodeNamed(name) != nil { // the user has named it twice
		return nil
	}
	var chainNode *node
	if a.sharedSet != nil {
		chainNode = futureNode(a.sharedSet, name, a.nodes[0].port)
	}
	if chainNode == nil {
		return a.unknownNodeError("--spare", name)
	}
	chainNode.cluster = a.sharedCluster()
	chainNode.role = Spare
	chainNode.stakingRecord.Status = chain.Unstaked
	chainNode.status.ChainID = a.chainID()
	a.nodes = append(a.nodes, chainNode)
	return nil
}

// matchesSharedSetByName reports whether the node's StatefulSet has the same name and cluster as a.sharedSet, which must not be nil. Unlike
// inSharedSet, it does not compare pointers.
func (a *adoption) matchesSharedSetByName(chainNode *node) bool {
	return chainNode.statefulSet != nil && chainNode.statefulSet.Name == a.sharedSet.Name && chainNode.cluster == a.sharedCluster()
}

// checkNewNodeConflicts returns an error for a new node that conflicts with the network's other validators: it runs outside their shared
// StatefulSet, or its name or its consensus key is taken.
func (a *adoption) checkNewNodeConflicts() error {
	for i, chainNode := range a.nodes {
		if !chainNode.isNewValidatorOrSpare() {
			continue
		}
		if a.sharedSet != nil && !a.matchesSharedSetByName(chainNode) {
			return fault.New(fault.Config, "cannot add %s to ValidatorNetwork %s, whose validators share StatefulSet %s",
				chainNode.workload(), a.Network, a.sharedSet.Name).
				WithAdvice("adopt it as a separate network with --network NAME, or exclude it with --selector; " +
					"two networks share no lock, so operate one at a time")
		}
		var listed []string
		var entries []v1alpha1.RosterEntry
		if a.existing != nil {
			listed, entries = a.existing.Spec.Workload.Names, a.existing.Status.Roster
		}
		if slices.Contains(listed, chainNode.name) || slices.Contains(namesOf(a.nodes[:i]), chainNode.name) {
			return fault.New(fault.Config, "cannot add %s to ValidatorNetwork %s: another workload has the name %s",
				chainNode.workload(), a.Network, chainNode.name).
				WithAdvice("if it is the same validator, correct spec.workload.nodes; otherwise exclude it with --selector, and list it under another name")
		}
		for _, entry := range entries {
			name := roster.LayoutOf(a.existing).Name(int(entry.Ordinal))
			if entry.Address == chainNode.status.Address && entry.Address != "" && name != chainNode.name {
				return fault.New(fault.Refused,
					"%s runs with the consensus key of validator %s, and would double-sign beside that validator's own pod", chainNode.workload(), name).
					WithAdvice("if the validator has moved, correct its entry of spec.workload.nodes: %s", edit.Network(a.existing))
			}
		}
	}
	return nil
}
