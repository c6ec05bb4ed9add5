package plan

import (
	"cmp"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// unknownPeersHint is the advice for a restart or a removal that is refused because peer connections are unknown.
var unknownPeersHint = remedy.New("make the RPC method net_info of those nodes reachable, then %s; to check them: %s",
	remedy.CommandAgain, remedy.Doctor())

func dependentsHint(names []string) remedy.Advice {
	return remedy.New("%s of those nodes, then restart them first: %s",
		remedy.AddPeers.As("list the other validators in p2p.persistent_peers"), remedy.Roll(names...))
}

// DependentsError is the cause of a refused restart that would disconnect validators which the quorum needs.
type DependentsError struct {
	// Dependents sign, and reach the other validators only through the one that was to be restarted.
	Dependents roster.Ordinals
	text       string
}

func (e *DependentsError) Error() string { return e.text }

// connectedGroup is a group of validators that can reach each other, with its signing power.
type connectedGroup struct {
	quorum.Power
	ordinals roster.Ordinals
}

// strongestGroup returns the connected group with the most signing power once some nodes are stopped. The external
// validators count for every group that has an unmanaged peer, because peer lists do not show which peers lead to
// them.
func strongestGroup(c *census.Census, assume mesh.Assumption, stopped roster.Ordinals) connectedGroup {
	signing := map[int]int64{}
	for _, v := range c.Validators {
		if c.Alive(v.Identity.Address) {
			signing[v.Ordinal] = v.Power()
		}
	}
	for _, o := range stopped { // see oneNodeEach
		if v := c.Get(o); v != nil && v.SharesSigner && !c.Redundant(*v) {
			delete(signing, c.Units.Order.ValidatorOf(o))
		}
	}
	var external int64
	for _, m := range c.External() {
		if c.Alive(m.Address) {
			external += m.Power
		}
	}
	best := connectedGroup{Power: quorum.Power{Total: c.Power.Total, Live: external}}
	for _, g := range knownMesh(c, stopped).Groups(assume, stopped...) {
		var power int64
		if g.Outside {
			power = external
		}
		validators := c.Units.Order.ValidatorsOf(g.Ordinals)
		for _, o := range validators {
			power += signing[o]
		}
		if power > best.Live {
			best.Live, best.ordinals = power, validators
		}
	}
	return best
}

// knownMesh returns the peer connections on which a restart may rely. A node that has not reported its ID looks
// like an unmanaged peer in other nodes' lists. Those connections would seem to survive its restart, so they are
// left out.
func knownMesh(c *census.Census, stopped roster.Ordinals) mesh.Mesh {
	if slices.ContainsFunc(c.Nodes(), func(v census.Validator) bool { return unidentified(c, v, stopped) }) &&
		!control.Disabled("unreported-relay") {
		return c.Mesh.Identified()
	}
	if slices.ContainsFunc(stopped, roster.IsFollower) {
		return withoutSilentSentries(c)
	}
	return c.Mesh
}

// unidentified reports whether a node runs, but has not reported its ID and peers. A node that neither signs nor
// responds counts as down, so that it can be restarted.
func unidentified(c *census.Census, v census.Validator, stopped roster.Ordinals) bool {
	_, reported := c.Mesh[v.Ordinal]
	signs := !powerless(c, v) && !v.Elsewhere() && c.Voting(v)
	return !reported && c.MayRun(v) &&
		(signs || stopped.Has(v.Ordinal) && v.Node != nil)
}

// connectedWithout returns the strongest connected group once some nodes are stopped. It assumes that unmanaged
// peers reach each other, unless the reported connections alone form a quorum and the stop would break them.
func connectedWithout(c *census.Census, stopped roster.Ordinals) connectedGroup {
	before, after := strongestGroup(c, mesh.Reported, nil), strongestGroup(c, mesh.Reported, stopped)
	separated := before.ordinals.Without(c.Units.Order.ValidatorsOf(stopped)).Without(after.ordinals)
	if before.OK() &&
		(after.OK() || len(separated) > 0) {
		return after
	}
	return strongestGroup(c, mesh.OutsideConnected, stopped)
}

// staysConnected reports whether more than two thirds of the power stay connected while a batch is down. It is
// true if the connections were not read. That happens only in a preview, and the check is repeated before the
// restart.
func staysConnected(c *census.Census, batch ...census.Validator) bool {
	return c.Mesh == nil || connectedWithout(c, ordinalsOf(batch)).OK() || control.Disabled("restart-connectivity")
}

// mayRestartNonSigning is the connectivity check for validators that do not sign. Their restart may be what the
// chain needs, so it is also allowed if no quorum is connected now. If the chain still produces blocks, the
// connection data must be incomplete, and the restart must then separate no nodes.
func mayRestartNonSigning(c *census.Census, batch ...census.Validator) bool {
	return staysConnected(c, batch...) ||
		!staysConnected(c) && (c.Halted() || !maySeparate(c, batch))
}

// maySeparate reports whether some nodes may reach each other only through a batch.
func maySeparate(c *census.Census, batch []census.Validator) bool {
	stopped := ordinalsOf(batch)
	m := knownMesh(c, stopped)
	return splits(m, mesh.OutsideConnected, stopped) || slices.ContainsFunc(batch, func(v census.Validator) bool {
		// A peer that knownMesh leaves out may be a validator, so other nodes must report a connection to it.
		hidden := len(m[v.Ordinal].Peers) < len(c.Mesh[v.Ordinal].Peers)
		return unidentified(c, v, stopped) ||
			hidden && (splits(c.Mesh, mesh.Reported, stopped) || isOnlyPeer(c.Mesh, v.Ordinal, stopped))
	})
}

// splits reports whether the other nodes form more groups once some nodes are stopped.
func splits(m mesh.Mesh, assume mesh.Assumption, stopped roster.Ordinals) bool {
	before := slices.DeleteFunc(m.Groups(assume), func(g mesh.Group) bool { return len(roster.Ordinals(g.Ordinals).Without(stopped)) == 0 })
	return len(m.Groups(assume, stopped...)) > len(before)
}

// isOnlyPeer reports whether a node has a peer that is not in the mesh, and that only stopped nodes list.
func isOnlyPeer(m mesh.Mesh, ordinal int, stopped roster.Ordinals) bool {
	known := map[string]bool{}
	for o, node := range m {
		known[node.ID] = true
		for _, p := range node.Peers {
			known[p.ID] = known[p.ID] || !stopped.Has(o)
		}
	}
	return slices.ContainsFunc(m[ordinal].Peers, func(p chain.Peer) bool { return !known[p.ID] })
}

func ordinalsOf(batch []census.Validator) (ordinals roster.Ordinals) {
	for _, v := range batch {
		ordinals = append(ordinals, v.Ordinal)
	}
	slices.Sort(ordinals)
	return ordinals
}

// Dependents returns the signing validators that reach the quorum only through a node. They miss the same
// blocks while it restarts.
func Dependents(c *census.Census, v census.Validator) roster.Ordinals {
	if c.Mesh == nil {
		return nil
	}
	stopped := roster.Ordinals{v.Ordinal}
	before, after := strongestGroup(c, mesh.OutsideConnected, nil), strongestGroup(c, mesh.OutsideConnected, stopped)
	return slices.DeleteFunc(before.ordinals.Without(after.ordinals).Without(c.Units.Order.ValidatorsOf(stopped)), func(o int) bool {
		other := c.Get(o)
		return other == nil || other.Member == nil ||
			other.Elsewhere() || !c.Voting(*other)
	})
}

// leafFirst moves to the front the first validator that can be stopped and that connects no other nodes. A faulty
// pod template on a relay would also cut off the validators behind it.
func leafFirst(n *v1alpha1.ValidatorNetwork, c *census.Census, signing []census.Validator) []census.Validator {
	if c.Mesh == nil {
		return signing
	}
	for i, v := range signing {
		if one := signing[i : i+1]; !maySeparate(c, one) && mayStop(n, c, one) > 0 {
			return slices.Concat([]census.Validator{v}, signing[:i], signing[i+1:])
		}
	}
	return signing
}

// connectedPrefix returns the longest prefix of a batch that the connectivity check allowed accepts.
func connectedPrefix(
	c *census.Census, batch []census.Validator, allowed func(*census.Census, ...census.Validator) bool,
) []census.Validator {
	for len(batch) > 0 && !allowed(c, batch...) {
		batch = batch[:len(batch)-1]
	}
	return batch
}

var errOnlyGateway = errors.New("it is the only connection to the external validators")

// refuseDisconnect is the error for a validator without which no quorum is connected.
func refuseDisconnect(c *census.Census, v census.Validator) error {
	left := connectedWithout(c, roster.Ordinals{v.Ordinal})
	var dependents, unknown roster.Ordinals
	for _, other := range c.Nodes() {
		switch _, reported := c.Mesh[other.Ordinal]; {
		case unidentified(c, other, roster.Ordinals{v.Ordinal}):
			unknown = append(unknown, other.Ordinal)
		case other.Ordinal == v.Ordinal || powerless(c, other) ||
			!c.Alive(other.Identity.Address) || left.ordinals.Has(c.Units.Order.ValidatorOf(other.Ordinal)):
		case reported:
			dependents = append(dependents, other.Ordinal)
		default:
			unknown = append(unknown, other.Ordinal)
		}
	}
	if len(unknown) > 0 {
		return fault.New(fault.Refused, "%s is not restarted, because the peers of %s are unknown",
			c.Title(v.Ordinal), fault.Names(c.Units.Order.Names(unknown))).
			Hint("%s", unknownPeersHint)
	}
	if len(dependents) == 0 {
		return fault.New(fault.Refused, "restarting %s would halt the chain, with %d of %d power connected",
			c.Title(v.Ordinal), left.Live, left.Total).
			Wrap(errOnlyGateway).
			Hint("%s of another node, then restart that node first: %s",
				remedy.AddPeers.As("list the external validators in p2p.persistent_peers"), remedy.Roll("NAME"))
	}
	names := c.Units.Order.Names(dependents)
	cause := &DependentsError{dependents, "it is the only connection of " + fault.Names(names) + " to the other validators"}
	return fault.New(fault.Refused, "restarting %s would halt the chain, with %d of %d power connected",
		c.Title(v.Ordinal), left.Live, left.Total).
		Wrap(cause).
		Hint("%s", dependentsHint(names))
}

// RefuseRelay returns an error if validators reach the quorum only through v, a node that does not sign.
func RefuseRelay(c *census.Census, v census.Validator) error {
	if mayRestartNonSigning(c, v) {
		return nil
	}
	return refuseDisconnect(c, v)
}

// RefuseHubs returns an error for a change that must restart all given nodes, if the quorum is connected only
// through one of them. RefuseIndispensable covers the validators whose own power the quorum needs.
func RefuseHubs(c *census.Census, nodes roster.Ordinals) error {
	for _, o := range nodes.Without(ordinalsOf(Indispensable(c, nodes))) {
		v := c.Get(o)
		if v == nil || staysConnected(c, *v) {
			continue
		}
		switch err := refuseDisconnect(c, *v); {
		case errors.As(err, new(*DependentsError)):
			if staysConnected(c) || maySeparate(c, []census.Validator{*v}) {
				return err
			}
		case !errors.Is(err, errOnlyGateway): // unknown peers may hide a hub
			return fault.New(fault.Transient, "%w", err)
		case staysConnected(c) && c.Power.Less(quorum.Power{Live: v.Power()}).OK(): // otherwise votes are missing, not connections
			return err
		}
	}
	return nil
}

// RefuseCutOff refuses to stop nodes indefinitely if a signing validator reaches the others only through
// them. Unlike after a restart, that validator would stay cut off until it is jailed.
func RefuseCutOff(c *census.Census, leaving roster.Ordinals) error {
	if c.Mesh == nil || control.Disabled("removal-connectivity") {
		return nil
	}
	before := strongestGroup(c, mesh.OutsideConnected, nil)
	after, unreported := reachAfterRemoval(c, leaving)
	var cut, unknown roster.Ordinals
	for _, v := range c.Validators {
		voting := v.Member != nil && !v.Elsewhere() && c.Voting(v)
		stays := voting && v.Pod != nil && !leaving.Has(v.Ordinal)
		switch {
		case !stays || after.ordinals.Has(v.Ordinal):
		case len(unreported) > 0:
			unknown = unreported
		case before.ordinals.Has(v.Ordinal):
			cut = append(cut, v.Ordinal)
		default:
			unknown = append(unknown, v.Ordinal)
		}
	}
	mayRelay := slices.ContainsFunc(leaving, func(o int) bool { return workload.Ready(c.Units.Each[o].Pod) })
	if len(unknown) > 0 && mayRelay {
		return fault.New(fault.Transient, "no pod is stopped, because the peers of %s are unknown",
			fault.Names(c.Units.Order.Names(unknown))).
			Hint("%s", unknownPeersHint)
	}
	if len(cut) == 0 {
		return nil
	}
	names := c.Units.Order.Names(cut)
	return fault.New(fault.Refused, "without %s, %s would have no connection to the other validators",
		fault.Names(c.Units.Order.Names(leaving)), fault.Names(names)).
		Hint("%s", dependentsHint(names))
}

// reachAfterRemoval returns the strongest connected group without the leaving nodes. It also returns the leaving
// nodes that are ready but have not reported their peers. If there are any, all unmanaged peers are ignored,
// because each could be such a node.
func reachAfterRemoval(c *census.Census, leaving roster.Ordinals) (after connectedGroup, unreported roster.Ordinals) {
	unreported = slices.DeleteFunc(slices.Clone(leaving), func(o int) bool {
		_, reported := c.Mesh[o]
		return reported || !workload.Ready(c.Units.Each[o].Pod)
	})
	known := *c
	if len(unreported) > 0 && !control.Disabled("unreported-relay") {
		known.Mesh = c.Mesh.Identified()
	}
	return strongestGroup(&known, mesh.OutsideConnected, leaving), unreported
}

// Redial returns a validator whose restart may resolve a DependentsError, or nil. A restarted node resolves and
// dials its peers again. tried counts each validator's earlier restarts for this purpose, and most is their limit.
func Redial(n *v1alpha1.ValidatorNetwork, c *census.Census, refusal error, tried map[int]int, most int) *census.Validator {
	var cause *DependentsError
	if !errors.As(refusal, &cause) {
		return nil
	}
	dependents := slices.Clone(cause.Dependents)
	slices.SortStableFunc(dependents, func(a, b int) int { return cmp.Compare(tried[a], tried[b]) })
	for _, o := range dependents {
		unit := c.Units.Each[o]
		if tried[o] < most && unit.CanCreate(unit.Revision) &&
			!c.Units.Unpins(o, unit.Revision) && RefuseRestart(n, c, o) == nil {
			return c.Get(o)
		}
	}
	return nil
}

// CutOff returns the groups that cannot be contributing to blocks: they have no peer outside the
// group, and too little power to decide alone. power has the validators' voting power by ordinal.
func CutOff(order roster.Order, m mesh.Mesh, power map[int]int64, total int64) (groups []roster.Ordinals) {
	for _, g := range m.OnceSynced().Groups(mesh.OutsideConnected) {
		within := quorum.Power{Total: total}
		for _, o := range order.ValidatorsOf(g.Ordinals) {
			within.Live += power[o]
		}
		if !g.Outside && !within.OK() {
			groups = append(groups, g.Ordinals)
		}
	}
	slices.SortStableFunc(groups, func(a, b roster.Ordinals) int { return cmp.Compare(len(a), len(b)) })
	return groups
}
