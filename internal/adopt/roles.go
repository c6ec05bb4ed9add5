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

func (in *inventory) networkNamed(name string) *v1alpha1.ValidatorNetwork {
	if i := slices.IndexFunc(in.networks, func(n *v1alpha1.ValidatorNetwork) bool { return n.Name == name }); i >= 0 {
		return in.networks[i]
	}
	return nil
}

// findNetwork decides which ValidatorNetwork is created or extended. It marks the nodes that this
// network describes, and drops those of other networks.
func (a *adoption) findNetwork(ctx context.Context) error {
	id := a.chainID()
	same := slices.DeleteFunc(a.allNetworks().networks, func(n *v1alpha1.ValidatorNetwork) bool { return n.Spec.Chain.ChainID != id })
	if len(same) == 0 {
		if err := a.refuseRelaunched(); err != nil {
			return err
		}
	}
	if err := a.chooseNetwork(same); err != nil {
		return err
	}
	if err := a.readExisting(ctx); err != nil {
		return err
	}
	if a.existing != nil {
		if err := a.markListed(ctx); err != nil {
			return err
		}
	}
	for _, cluster := range a.clusters() {
		for _, n := range a.inventoryOf(cluster).networks {
			if n.Name == a.Network || n.Spec.Chain.ChainID != id {
				continue
			}
			if err := a.dropNodesOf(ctx, n, cluster); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseRelaunched returns an error if the nodes' workloads belong to a ValidatorNetwork with another chain ID, as
// after a relaunch of the chain. A second network would not be allowed to change those workloads.
func (a *adoption) refuseRelaunched() error {
	for _, n := range a.allNetworks().networks {
		order := roster.OrderOf(n)
		inSet := func(v *node) bool { return !order.Named() && v.set != nil && v.set.Name == order.Pattern() }
		listed := func(o int) bool { return nodeAt(order, o, a.nodes) != nil }
		if slices.ContainsFunc(a.nodes, inSet) || slices.ContainsFunc(roster.WithoutFollowers(order.Separate()), listed) {
			return fault.New(fault.Refused, "the nodes run chain %s, but their workloads belong to ValidatorNetwork %s of chain %s",
				a.chainID(), n.Name, n.Spec.Chain.ChainID).
				Hint("to keep that network for the new chain, run %s; otherwise delete it first: %s",
					remedy.ForgetChain().Of(n.Namespace, n.Name), remedy.Kubectl("delete vnet %s", n.Name).In(n.Namespace))
		}
	}
	return nil
}

// dropNodesOf removes the nodes that belong to another ValidatorNetwork. cluster is where that network is stored.
func (a *adoption) dropNodesOf(ctx context.Context, n *v1alpha1.ValidatorNetwork, cluster string) error {
	if n.Spec.Clusters != nil && roster.OrderOf(n).Spread() && len(a.Clusters) == 0 {
		return fault.New(fault.Config, "ValidatorNetwork %s has validators of this chain in several clusters", n.Name).
			Hint("add --clusters %s", strings.Join(n.Spec.Clusters.Names, ","))
	}
	units, err := workload.New(a.clients.In(cluster), n).List(ctx)
	if err != nil {
		return err
	}
	for _, p := range units.Pods() {
		if i := slices.IndexFunc(a.nodes, func(v *node) bool { return v.runs(p, cluster) }); i >= 0 {
			key := a.nodes[i].status.Address // all nodes with this consensus key belong to that network
			a.nodes = slices.DeleteFunc(a.nodes, func(v *node) bool { return v.status.Address == key })
		}
	}
	if len(a.nodes) == 0 {
		return fault.New(fault.Refused, "the nodes of chain %s belong to ValidatorNetwork %s, so %s must not manage them",
			n.Spec.Chain.ChainID, n.Name, a.Network).
			Hint("to add validators to that network: add --network %s", n.Name)
	}
	return nil
}

// Extends reports whether nodes can be adopted into an existing network with this chain adapter.
func Extends(c v1alpha1.ChainSpec) bool {
	return c.Adapter == cosmosAdapter || adapters.ConsensusOnly(c)
}

// chooseNetwork sets the network's name. same are the networks of the nodes' chain.
func (a *adoption) chooseNetwork(same []*v1alpha1.ValidatorNetwork) error {
	switch {
	case a.Network != "":
	case len(same) > 1:
		return fault.New(fault.Config, "ValidatorNetworks %s and %s both manage chain %s", same[0].Name, same[1].Name, a.chainID()).
			Hint("add --network NAME")
	case len(same) == 1:
		a.Network = same[0].Name
	default:
		a.Network = dnsLabel(a.chainID())
	}
	a.existing = a.allNetworks().networkNamed(a.Network)
	switch n := a.existing; {
	case n == nil && validation.IsDNS1123Label(a.Network) != nil:
		return fault.New(fault.Config, "%+q is not a valid name for a ValidatorNetwork", fault.Clip(a.Network, 80)).
			Hint("add --network NAME, with at most 63 lowercase letters, digits and hyphens")
	case n == nil:
	case !slices.Contains(same, n):
		return fault.New(fault.Config, "ValidatorNetwork %s manages chain %s, not %s", n.Name, n.Spec.Chain.ChainID, a.chainID()).
			Hint("add --network with another name")
	case !Extends(n.Spec.Chain):
		return fault.New(fault.Config, "adopt extends only networks with the cosmos adapter, which %s does not use", n.Name).
			Hint("add the validators manually: %s", edit.Network(a.existing))
	case a.Stake != "" || len(a.ChainOptions) > 0:
		return fault.New(fault.Config, "--stake and --chain-option apply only to a new network, but ValidatorNetwork %s exists", n.Name).
			Hint("%s", edit.Network(a.existing))
	}
	return nil
}

// markListed gives the nodes that the existing network describes their names in that network, and gives its
// validators the role Listed. A pod of a shared StatefulSet beyond the desired count counts as new, unless it is in
// spec.retired.
//
// It matches pods against the spec itself, because workload's List refuses a StatefulSet with a pod that the
// network does not describe yet.
func (a *adoption) markListed(ctx context.Context) error {
	order, err := workload.New(a.clients, a.existing).Order(ctx)
	if err != nil {
		return err
	}
	ordinals := order.Separate()
	sets := a.inventoryOf(order.Cluster(0)).sets
	if i := slices.IndexFunc(sets, func(s appsv1.StatefulSet) bool { return s.Name == order.Pattern() }); i >= 0 {
		a.shared = &sets[i]
		ordinals = ordinals.And(workload.UnitsOf(order, a.shared).Asked())
	}
	desired, _ := order.First(int(network.Target(a.existing, network.Facts{}))) // too few names are an error for reconcile to report
	for _, ordinal := range ordinals {
		v := nodeAt(order, ordinal, a.nodes)
		if v == nil || v.listedAsValidator { // listUnits reports a pod with two entries
			continue
		}
		v.name = order.Name(ordinal)
		v.listedAsFollower = roster.IsFollower(ordinal)
		v.listedAsValidator = !v.listedAsFollower
		counted := order.Named() || desired.Has(ordinal) || order.IsRetired(ordinal)
		if !roster.IsFurther(ordinal) && counted {
			v.role = Listed
		}
	}
	a.sortNodes()
	return nil
}

// assignRoles decides what each new node becomes, and whether the validators share a StatefulSet.
func (a *adoption) assignRoles(context.Context) (err error) {
	for _, v := range a.nodes {
		switch {
		case v.role == Listed:
		case v.staked():
			v.role = Validator
		case v.listedAsFollower:
			v.role = Follower
		default:
			v.role = Ignored
		}
	}
	if a.existing == nil && len(a.nodesWith(Validator)) == 0 {
		return fault.New(fault.Refused, "no node of chain %s has a stake, so there is no validator to adopt", a.chainID()).
			Because("the chain has no staked validator with the consensus key of %s", strings.Join(namesOf(a.nodes), ", ")).
			Hint("to create a first validator, see docs/guides/join-a-network.md")
	}
	var future []string
	for _, name := range a.Spares {
		if v := a.find(name); v == nil {
			future = append(future, name)
		} else if err := a.makeSpare(v); err != nil {
			return err
		}
	}
	if a.existing == nil {
		if a.shared, err = a.findSharedSet(a.nodesWith(Validator, Spare)); err != nil {
			return err
		}
	}
	for _, name := range future {
		if err := a.addFutureSpare(name); err != nil {
			return err
		}
	}
	return a.refuseConflicts()
}

// makeSpare marks a node without a stake as a spare, which a later scale-up may stake.
func (a *adoption) makeSpare(v *node) error {
	switch {
	case a.existing != nil && v.role == Listed && slices.Contains(roster.Retired(a.existing), v.name):
		return fault.New(fault.Config, "%s is retired, so it cannot be a spare", v.name).Hint("to stake it: %s", remedy.Reinstate(v.name))
	case v.role == Listed:
		return nil
	case v.role == Validator:
		return fault.New(fault.Config, "%s has a stake, so it is a validator and not a spare", v.name).Hint("omit --spare %s", v.name)
	case v.record.Status == chain.Tombstoned:
		return fault.New(fault.Refused, "%s is tombstoned: its key double-signed and can never be staked again", v.name).
			Hint("give the node a new consensus key and an empty volume")
	}
	v.role = Spare
	return nil
}

// addFutureSpare adds a spare whose pod the validators' shared StatefulSet has yet to create.
func (a *adoption) addFutureSpare(name string) error {
	if a.find(name) != nil { // named twice
		return nil
	}
	var v *node
	if a.shared != nil {
		v = futureNode(a.shared, name, a.nodes[0].port)
	}
	if v == nil {
		return a.unknownNodeError("--spare", name)
	}
	v.cluster = a.sharedCluster()
	v.role = Spare
	v.record.Status = chain.Unstaked
	v.status.ChainID = a.chainID()
	a.nodes = append(a.nodes, v)
	return nil
}

// runsInSharedSet compares the node's StatefulSet with a.shared by name and cluster.
func (a *adoption) runsInSharedSet(v *node) bool {
	return v.set != nil && v.set.Name == a.shared.Name && v.cluster == a.sharedCluster()
}

// refuseConflicts returns an error for a new node that conflicts with the network's other validators: it runs
// outside their shared StatefulSet, or its name or its consensus key is taken.
func (a *adoption) refuseConflicts() error {
	for i, v := range a.nodes {
		if !v.added() {
			continue
		}
		if a.shared != nil && !a.runsInSharedSet(v) {
			return fault.New(fault.Config, "cannot add %s to ValidatorNetwork %s, whose validators share StatefulSet %s",
				v.workload(), a.Network, a.shared.Name).
				Hint("adopt it as a separate network with --network NAME, or exclude it with --selector; " +
					"two networks share no lock, so operate one at a time")
		}
		var listed []string
		var entries []v1alpha1.RosterEntry
		if a.existing != nil {
			listed, entries = a.existing.Spec.Workload.Names, a.existing.Status.Roster
		}
		if slices.Contains(listed, v.name) || slices.Contains(namesOf(a.nodes[:i]), v.name) {
			return fault.New(fault.Config, "cannot add %s to ValidatorNetwork %s: another workload has the name %s",
				v.workload(), a.Network, v.name).
				Hint("if it is the same validator, correct spec.workload.nodes; otherwise exclude it with --selector, and list it under another name")
		}
		for _, e := range entries {
			name := roster.OrderOf(a.existing).Name(int(e.Ordinal))
			if e.Address == v.status.Address && e.Address != "" && name != v.name {
				return fault.New(fault.Refused,
					"%s runs with the consensus key of validator %s, and would double-sign beside that validator's own pod", v.workload(), name).
					Hint("if the validator has moved, correct its entry of spec.workload.nodes: %s", edit.Network(a.existing))
			}
		}
	}
	return nil
}
