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

// The remedies that a restart and a removal share.
var unknownPeersHint = remedy.New("make the RPC method net_info of those nodes reachable, then %s; to check them: %s", remedy.CommandAgain, remedy.Doctor())

func dependentsHint(names []string) remedy.Advice {
	return remedy.New("%s of those nodes, then restart them first: %s", remedy.AddPeers.As("list the other validators in p2p.persistent_peers"), remedy.Roll(names...))
}

// DependentsError is in the refusal of a restart that would disconnect validators which the quorum needs.
type DependentsError struct {
	// Dependents sign, and reach the other validators only through the one that was to be restarted.
	Dependents roster.Ordinals
	text       string
}

func (e *DependentsError) Error() string { return e.text }

// reach is the group of validators with the most signing power, once some nodes are stopped.
type reach struct {
	quorum.Power
	ordinals roster.Ordinals
}

// strongestGroup counts the external validators for any group with a peer outside, because no report
// shows which peer is theirs.
func strongestGroup(c *census.Census, assume mesh.Assumption, stopped roster.Ordinals) reach {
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
	best := reach{Power: quorum.Power{Total: c.Power.Total, Live: external}}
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

// knownMesh returns the connections on which a restart may rely. The peers of a node that has not
// reported its ID list it like an outside node, which would seem to stay when that node stops.
func knownMesh(c *census.Census, stopped roster.Ordinals) mesh.Mesh {
	if slices.ContainsFunc(c.Nodes(), func(v census.Validator) bool { return unidentified(c, v, stopped) }) && !control.Disabled("unreported-relay") {
		return c.Mesh.Identified()
	}
	if slices.ContainsFunc(stopped, roster.IsFollower) {
		return withoutSilentSentries(c)
	}
	return c.Mesh
}

// unidentified reports whether a node runs and is missing from the mesh. A node that neither signs
// nor responds counts as down, because a restart is its remedy.
func unidentified(c *census.Census, v census.Validator, stopped roster.Ordinals) bool {
	_, reported := c.Mesh[v.Ordinal]
	signs := !powerless(c, v) && !v.Elsewhere() && c.Voting(v)
	return !reported && c.MayRun(v) && (signs || stopped.Has(v.Ordinal) && v.Node != nil)
}

// connectedWithout returns the strongest group without some validators. The outside is assumed to be
// connected, unless the reported connections carry the quorum and the stop would break them.
func connectedWithout(c *census.Census, stopped roster.Ordinals) reach {
	before, after := strongestGroup(c, mesh.Reported, nil), strongestGroup(c, mesh.Reported, stopped)
	if separated := before.ordinals.Without(c.Units.Order.ValidatorsOf(stopped)).Without(after.ordinals); before.OK() && (after.OK() || len(separated) > 0) {
		return after
	}
	return strongestGroup(c, mesh.OutsideConnected, stopped)
}

// staysConnected reports whether more than two thirds of the power reach each other without a batch.
// A census without a mesh is for a preview, which the restart gate checks again.
func staysConnected(c *census.Census, batch ...census.Validator) bool {
	return c.Mesh == nil || connectedWithout(c, ordinalsOf(batch)).OK() || control.Disabled("restart-connectivity")
}

// relaysNothing is staysConnected for validators that do not sign. Their restart may be what the
// chain lacks, so it is also allowed if no quorum is connected with them either. On a chain that
// runs, that only means that answers or votes are missing, so the restart must then separate no nodes.
func relaysNothing(c *census.Census, batch ...census.Validator) bool {
	return staysConnected(c, batch...) || !staysConnected(c) && (c.Halted() || !maySeparate(c, batch))
}

// maySeparate reports whether some nodes may reach each other only through a batch.
func maySeparate(c *census.Census, batch []census.Validator) bool {
	stopped := ordinalsOf(batch)
	m := knownMesh(c, stopped)
	return splits(m, mesh.OutsideConnected, stopped) || slices.ContainsFunc(batch, func(v census.Validator) bool {
		// A peer that knownMesh leaves out may be a validator, so other nodes must report a connection to it.
		hidden := len(m[v.Ordinal].Peers) < len(c.Mesh[v.Ordinal].Peers)
		return unidentified(c, v, stopped) || hidden && (splits(c.Mesh, mesh.Reported, stopped) || isOnlyPeer(c.Mesh, v.Ordinal, stopped))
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
		return other == nil || other.Member == nil || other.Elsewhere() || !c.Voting(*other)
	})
}

// leafFirst moves the first validator to the front that the chain can spare and that connects no other
// nodes. A template that fails on a relay also silences the validators behind it.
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

// connectedPrefix returns the longest start of a batch that keeps a quorum connected.
func connectedPrefix(c *census.Census, batch []census.Validator, allowed func(*census.Census, ...census.Validator) bool) []census.Validator {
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
		case other.Ordinal == v.Ordinal || powerless(c, other) || !c.Alive(other.Identity.Address) || left.ordinals.Has(c.Units.Order.ValidatorOf(other.Ordinal)):
		case reported:
			dependents = append(dependents, other.Ordinal)
		default:
			unknown = append(unknown, other.Ordinal)
		}
	}
	if len(unknown) > 0 {
		return fault.New(fault.Refused, "%s is not restarted, because the peers of %s are unknown", c.Title(v.Ordinal), fault.Names(c.Units.Order.Names(unknown))).
			Hint("%s", unknownPeersHint)
	}
	if len(dependents) == 0 {
		return fault.New(fault.Refused, "restarting %s would halt the chain, with %d of %d power connected", c.Title(v.Ordinal), left.Live, left.Total).Wrap(errOnlyGateway).
			Hint("%s of another node, then restart that node first: %s", remedy.AddPeers.As("list the external validators in p2p.persistent_peers"), remedy.Roll("NAME"))
	}
	names := c.Units.Order.Names(dependents)
	cause := &DependentsError{dependents, "it is the only connection of " + fault.Names(names) + " to the other validators"}
	return fault.New(fault.Refused, "restarting %s would halt the chain, with %d of %d power connected", c.Title(v.Ordinal), left.Live, left.Total).Wrap(cause).
		Hint("%s", dependentsHint(names))
}

// RefuseRelay refuses to restart a node without a key through which validators reach the quorum.
func RefuseRelay(c *census.Census, v census.Validator) error {
	if relaysNothing(c, v) {
		return nil
	}
	return refuseDisconnect(c, v)
}

// RefuseHubs refuses a change that must reach all of some nodes, if the quorum is connected only through one
// of them. RefuseIndispensable covers the validators whose own power the quorum needs.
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
		switch stays := !leaving.Has(v.Ordinal) && v.Pod != nil && v.Member != nil && !v.Elsewhere() && c.Voting(v); {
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
		return fault.New(fault.Transient, "no pod is stopped, because the peers of %s are unknown", fault.Names(c.Units.Order.Names(unknown))).
			Hint("%s", unknownPeersHint)
	}
	if len(cut) == 0 {
		return nil
	}
	names := c.Units.Order.Names(cut)
	return fault.New(fault.Refused, "without %s, %s would have no connection to the other validators", fault.Names(c.Units.Order.Names(leaving)), fault.Names(names)).
		Hint("%s", dependentsHint(names))
}

// reachAfterRemoval returns the strongest group without some nodes, and those of them whose ready pods have
// not reported their peers. Any outside peer may be such a node, so none then counts.
func reachAfterRemoval(c *census.Census, leaving roster.Ordinals) (after reach, unreported roster.Ordinals) {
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

// Redial returns a validator whose restart may lift a refusal for lack of connections, because its
// node then resolves and dials its peers again. It is nil if there is none. tried counts the earlier
// restarts for that purpose, and a validator is left alone once it has had most.
func Redial(n *v1alpha1.ValidatorNetwork, c *census.Census, refusal error, tried map[int]int, most int) *census.Validator {
	var cause *DependentsError
	if !errors.As(refusal, &cause) {
		return nil
	}
	dependents := slices.Clone(cause.Dependents)
	slices.SortStableFunc(dependents, func(a, b int) int { return cmp.Compare(tried[a], tried[b]) })
	for _, o := range dependents {
		if unit := c.Units.Each[o]; tried[o] < most && unit.CanCreate(unit.Revision) && !c.Units.Unpins(o, unit.Revision) && RefuseRestart(n, c, o) == nil {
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
