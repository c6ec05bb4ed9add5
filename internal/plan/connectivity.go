package plan

import (
	"cmp"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Voting power alone does not show that a restart is safe. A node may relay the votes of other validators, and stopping
// it would cut those validators off. This file uses the nodes' peer lists (the mesh) to check that more than two thirds
// of the voting power stays connected.
//
// "This network" is the ValidatorNetwork, which may run only some of the chain's nodes. A peer that is not one of its
// nodes is called an outside peer, or an unmanaged peer. An external validator is a validator that this network does
// not manage.

// unknownPeersAdvice is the advice for a restart or a removal that is refused because peer connections are unknown.
var unknownPeersAdvice = remedy.New("make the RPC method net_info of those nodes reachable, then %s; to check them: %s",
	remedy.RunCommandAgain, remedy.Doctor())

// dependentsAdvice returns the advice for the named validators, which reach the others only through a node that is to
// be stopped.
func dependentsAdvice(names []string) remedy.Advice {
	return remedy.New("%s of those nodes, then restart them first: %s",
		remedy.AddPeers.WithText("list the other validators in p2p.persistent_peers"), remedy.Roll(names...))
}

// DependentsError is the cause of a refused restart that would disconnect validators which the quorum needs.
type DependentsError struct {
	// Dependents are the signing validators that reach the other validators only through the node that was to be
	// restarted.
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
func strongestGroup(observed *census.Census, assume mesh.Assumption, stopped roster.Ordinals) connectedGroup {
	signingPower := map[int]int64{}
	for _, validator := range observed.Validators {
		if observed.CountsAsLive(validator.Identity.Address) {
			signingPower[validator.Ordinal] = validator.Power()
		}
	}
	for _, ordinal := range stopped { // stopping one of several nodes that share a remote signer counts as losing the validator
		if validator := observed.Get(ordinal); validator != nil && validator.SharesSigner && !observed.IsDownButCovered(*validator) {
			delete(signingPower, observed.NodeStates.Layout.ValidatorOf(ordinal))
		}
	}
	var externalPower int64
	for _, member := range observed.ExternalValidators() {
		if observed.CountsAsLive(member.Address) {
			externalPower += member.Power
		}
	}
	best := connectedGroup{Power: quorum.Power{Total: observed.Power.Total, Live: externalPower}}
	for _, group := range knownMesh(observed, stopped).ConnectedGroups(assume, stopped...) {
		var power int64
		if group.HasOutsidePeer {
			power = externalPower
		}
		validators := observed.NodeStates.Layout.ValidatorsOf(group.Ordinals)
		for _, ordinal := range validators {
			power += signingPower[ordinal]
		}
		if power > best.Live {
			best.Live, best.ordinals = power, validators
		}
	}
	return best
}

// knownMesh returns the peer connections on which a restart may rely.
//
// Suppose that validator-1 runs, but has not reported its node ID. Its entries in the other nodes' peer lists cannot be
// recognized, and look like an unmanaged peer. A check would count on connections through that peer, even while
// validator-1 is being restarted. So if any node is unidentified, all unmanaged peers are left out.
func knownMesh(observed *census.Census, stopped roster.Ordinals) mesh.Mesh {
	if slices.ContainsFunc(observed.AllNodes(), func(validator census.Validator) bool { return isUnidentified(observed, validator, stopped) }) &&
		!guardswitch.DisabledByTest("unreported-relay") {
		return observed.Mesh.WithoutOutsidePeers()
	}
	if slices.ContainsFunc(stopped, roster.IsFollower) {
		return meshWithoutUnreachableSentries(observed)
	}
	return observed.Mesh
}

// isUnidentified reports whether a node runs, but has not reported its ID and peers. It is false for a node that neither
// signs, responds nor is the peer of another node. Such a node counts as down, so that it can be restarted.
func isUnidentified(observed *census.Census, validator census.Validator, stopped roster.Ordinals) bool {
	_, reported := observed.Mesh[validator.Ordinal]
	signs := !restartCostsNoPower(observed, validator) && !validator.HasMovedKey() && observed.OutageWouldCostSignatures(validator)
	return !reported && observed.MightHavePod(validator) &&
		(signs || stopped.Has(validator.Ordinal) && (validator.Node != nil || isPeerOfAnyNode(observed.Mesh, validator.Pod)))
}

// isPeerOfAnyNode reports whether a node lists a connection to the address of a ready pod.
func isPeerOfAnyNode(connections mesh.Mesh, pod *corev1.Pod) bool {
	if !workload.IsReady(pod) || pod.Status.PodIP == "" {
		return false
	}
	for _, node := range connections {
		if slices.ContainsFunc(node.Peers, func(peer chain.Peer) bool { return peer.IP == pod.Status.PodIP }) {
			return true
		}
	}
	return false
}

// connectedWithout returns the strongest connected group once some nodes are stopped.
//
// It uses only the connections that the nodes have reported, if those connect a quorum now, and one of the following is
// true after the stop:
//   - A quorum is still connected.
//   - A validator that keeps running is separated from the strongest group.
//
// In all other cases, the function also assumes that unmanaged peers can reach each other.
func connectedWithout(observed *census.Census, stopped roster.Ordinals) connectedGroup {
	before, after := strongestGroup(observed, mesh.ReportedConnectionsOnly, nil), strongestGroup(observed, mesh.ReportedConnectionsOnly, stopped)
	separated := before.ordinals.Without(observed.NodeStates.Layout.ValidatorsOf(stopped)).Without(after.ordinals)
	if before.HasQuorum() &&
		(after.HasQuorum() || len(separated) > 0) {
		return after
	}
	return strongestGroup(observed, mesh.OutsideConnected, stopped)
}

// staysConnected reports whether more than two thirds of the power stay connected while a batch is down. With an empty
// batch, it checks the present state. It returns true if the peer lists were not read. They are left unread only for
// the preview of a plan, and the check is repeated before the restart.
func staysConnected(observed *census.Census, batch ...census.Validator) bool {
	return observed.Mesh == nil || connectedWithout(observed, ordinalsOf(batch)).HasQuorum() || guardswitch.DisabledByTest("restart-connectivity")
}

// mayRestartNonSigning is the connectivity check for validators that do not sign. It allows a restart that leaves a
// quorum connected. If no quorum is connected even now, there are two cases. On a halted chain the restart is allowed,
// because it could end the halt. On a running chain the peer lists are evidently incomplete, so the restart is allowed
// only if it separates no nodes.
func mayRestartNonSigning(observed *census.Census, batch ...census.Validator) bool {
	return staysConnected(observed, batch...) ||
		!staysConnected(observed) && (observed.IsHalted() || !couldSeparateNodes(observed, batch))
}

// couldSeparateNodes reports whether stopping a batch could separate other nodes from each other.
func couldSeparateNodes(observed *census.Census, batch []census.Validator) bool {
	stopped := ordinalsOf(batch)
	known := knownMesh(observed, stopped)
	return splitsMesh(known, mesh.OutsideConnected, stopped) || slices.ContainsFunc(batch, func(validator census.Validator) bool {
		// A peer that knownMesh leaves out could be a validator. The stop is then safe only if a node that keeps
		// running also reports a connection to that peer.
		hasOmittedPeers := len(known[validator.Ordinal].Peers) < len(observed.Mesh[validator.Ordinal].Peers)
		return isUnidentified(observed, validator, stopped) ||
			hasOmittedPeers && (splitsMesh(observed.Mesh, mesh.ReportedConnectionsOnly, stopped) || isOnlyLinkToPeer(observed.Mesh, validator.Ordinal, stopped))
	})
}

// splitsMesh reports whether the other nodes form more groups once some nodes are stopped.
func splitsMesh(connections mesh.Mesh, assume mesh.Assumption, stopped roster.Ordinals) bool {
	before := slices.DeleteFunc(connections.ConnectedGroups(assume), func(g mesh.Group) bool { return len(roster.Ordinals(g.Ordinals).Without(stopped)) == 0 })
	return len(connections.ConnectedGroups(assume, stopped...)) > len(before)
}

// isOnlyLinkToPeer reports whether a node has an unmanaged peer to which only the stopped nodes are connected.
func isOnlyLinkToPeer(connections mesh.Mesh, ordinal int, stopped roster.Ordinals) bool {
	stillReachable := map[string]bool{}
	for o, node := range connections {
		stillReachable[node.ID] = true
		for _, peer := range node.Peers {
			stillReachable[peer.ID] = stillReachable[peer.ID] || !stopped.Has(o)
		}
	}
	return slices.ContainsFunc(connections[ordinal].Peers, func(peer chain.Peer) bool { return !stillReachable[peer.ID] })
}

func ordinalsOf(batch []census.Validator) (ordinals roster.Ordinals) {
	for _, validator := range batch {
		ordinals = append(ordinals, validator.Ordinal)
	}
	slices.Sort(ordinals)
	return ordinals
}

// ValidatorsDependingOn returns the signing validators that reach the quorum only through the given node. They miss
// blocks while that node restarts.
func ValidatorsDependingOn(observed *census.Census, relay census.Validator) roster.Ordinals {
	if observed.Mesh == nil {
		return nil
	}
	stopped := roster.Ordinals{relay.Ordinal}
	before, after := strongestGroup(observed, mesh.OutsideConnected, nil), strongestGroup(observed, mesh.OutsideConnected, stopped)
	return slices.DeleteFunc(before.ordinals.Without(after.ordinals).Without(observed.NodeStates.Layout.ValidatorsOf(stopped)), func(ordinal int) bool {
		other := observed.Get(ordinal)
		return other == nil || other.SetEntry == nil ||
			other.HasMovedKey() || !observed.OutageWouldCostSignatures(*other)
	})
}

// moveLeafToFront moves the first leaf to the front of a list of signing validators. A leaf is a validator that can be
// stopped, and that relays votes for no other node. The first restart tests the new pod template, and a faulty template
// on a relay would also cut off the validators behind it.
func moveLeafToFront(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, signing []census.Validator) []census.Validator {
	if observed.Mesh == nil {
		return signing
	}
	for i, validator := range signing {
		if alone := signing[i : i+1]; !couldSeparateNodes(observed, alone) && maxStoppable(vnet, observed, alone) > 0 {
			return slices.Concat([]census.Validator{validator}, signing[:i], signing[i+1:])
		}
	}
	return signing
}

// connectedPrefix returns the longest prefix of a batch for which isAllowed, a connectivity check, returns true.
func connectedPrefix(
	observed *census.Census, batch []census.Validator, isAllowed func(*census.Census, ...census.Validator) bool,
) []census.Validator {
	for len(batch) > 0 && !isAllowed(observed, batch...) {
		batch = batch[:len(batch)-1]
	}
	return batch
}

// errOnlyGateway is the cause of a refused restart that would disconnect this network from the external validators.
var errOnlyGateway = errors.New("it is the only connection to the external validators")

// disconnectError returns the error for a validator whose restart would leave no quorum connected.
func disconnectError(observed *census.Census, validator census.Validator) error {
	remainingGroup := connectedWithout(observed, roster.Ordinals{validator.Ordinal})
	var dependents, peersUnknown roster.Ordinals
	for _, other := range observed.AllNodes() {
		switch _, reported := observed.Mesh[other.Ordinal]; {
		case isUnidentified(observed, other, roster.Ordinals{validator.Ordinal}):
			peersUnknown = append(peersUnknown, other.Ordinal)
		case other.Ordinal == validator.Ordinal || restartCostsNoPower(observed, other) ||
			!observed.CountsAsLive(other.Identity.Address) || remainingGroup.ordinals.Has(observed.NodeStates.Layout.ValidatorOf(other.Ordinal)):
		case reported:
			dependents = append(dependents, other.Ordinal)
		default:
			peersUnknown = append(peersUnknown, other.Ordinal)
		}
	}
	if len(peersUnknown) > 0 {
		return fault.New(fault.Refused, "%s is not restarted, because the peers of %s are unknown",
			observed.DisplayName(validator.Ordinal), fault.JoinNames(observed.NodeStates.Layout.Names(peersUnknown))).
			WithAdvice("%s", unknownPeersAdvice)
	}
	if len(dependents) == 0 {
		return fault.New(fault.Refused, "restarting %s would halt the chain, with %d of %d power connected",
			observed.DisplayName(validator.Ordinal), remainingGroup.Live, remainingGroup.Total).
			Wrap(errOnlyGateway).
			WithAdvice("%s of another node, then restart that node first: %s",
				remedy.AddPeers.WithText("list the external validators in p2p.persistent_peers"), remedy.Roll("NAME"))
	}
	names := observed.NodeStates.Layout.Names(dependents)
	cause := &DependentsError{dependents, "it is the only connection of " + fault.JoinNames(names) + " to the other validators"}
	return fault.New(fault.Refused, "restarting %s would halt the chain, with %d of %d power connected",
		observed.DisplayName(validator.Ordinal), remainingGroup.Live, remainingGroup.Total).
		Wrap(cause).
		WithAdvice("%s", dependentsAdvice(names))
}

// CheckNonSigningRestart returns an error if a node that does not sign must not be restarted, because validators reach
// the quorum only through that node.
func CheckNonSigningRestart(observed *census.Census, validator census.Validator) error {
	if mayRestartNonSigning(observed, validator) {
		return nil
	}
	return disconnectError(observed, validator)
}

// CheckNoSoleRelay is the check before a change that must restart all given nodes, one after another. It returns an
// error if the quorum is connected only through one of those nodes. It skips the validators whose own power the quorum
// needs, which RequireNoPause checks.
func CheckNoSoleRelay(observed *census.Census, nodes roster.Ordinals) error {
	for _, ordinal := range nodes.Without(ordinalsOf(NeededForQuorum(observed, nodes))) {
		validator := observed.Get(ordinal)
		if validator == nil || staysConnected(observed, *validator) {
			continue
		}
		switch err := disconnectError(observed, *validator); {
		case errors.As(err, new(*DependentsError)):
			if staysConnected(observed) || couldSeparateNodes(observed, []census.Validator{*validator}) {
				return err
			}
		case !errors.Is(err, errOnlyGateway): // some peers are unknown, so a sole relay cannot be ruled out
			return fault.New(fault.Transient, "%w", err)
		case staysConnected(observed) &&
			observed.Power.Without(quorum.Power{Live: validator.Power()}).HasQuorum(): // otherwise the problem is missing votes, not missing connections
			return err
		}
	}
	return nil
}

// CheckRemovalConnectivity returns an error if a signing validator reaches the others only through the leaving nodes.
// Those nodes stop permanently, so that validator would stay disconnected until it is jailed.
func CheckRemovalConnectivity(observed *census.Census, leaving roster.Ordinals) error {
	if observed.Mesh == nil || guardswitch.DisabledByTest("removal-connectivity") {
		return nil
	}
	before := strongestGroup(observed, mesh.OutsideConnected, nil)
	after, unreported := groupAfterRemoval(observed, leaving)
	var disconnected, peersUnknown roster.Ordinals
	for _, validator := range observed.Validators {
		voting := validator.SetEntry != nil && !validator.HasMovedKey() && observed.OutageWouldCostSignatures(validator)
		stays := voting && validator.Pod != nil && !leaving.Has(validator.Ordinal)
		switch {
		case !stays || after.ordinals.Has(validator.Ordinal):
		case len(unreported) > 0:
			peersUnknown = unreported
		case before.ordinals.Has(validator.Ordinal):
			disconnected = append(disconnected, validator.Ordinal)
		default:
			peersUnknown = append(peersUnknown, validator.Ordinal)
		}
	}
	anyLeavingIsReady := slices.ContainsFunc(leaving, func(ordinal int) bool { return workload.IsReady(observed.NodeStates.ByOrdinal[ordinal].Pod) })
	if len(peersUnknown) > 0 && anyLeavingIsReady {
		return fault.New(fault.Transient, "no pod is stopped, because the peers of %s are unknown",
			fault.JoinNames(observed.NodeStates.Layout.Names(peersUnknown))).
			WithAdvice("%s", unknownPeersAdvice)
	}
	if len(disconnected) == 0 {
		return nil
	}
	names := observed.NodeStates.Layout.Names(disconnected)
	return fault.New(fault.Refused, "without %s, %s would have no connection to the other validators",
		fault.JoinNames(observed.NodeStates.Layout.Names(leaving)), fault.JoinNames(names)).
		WithAdvice("%s", dependentsAdvice(names))
}

// groupAfterRemoval returns the strongest connected group without the leaving nodes. It also returns the leaving nodes
// that are ready but have not reported their peers. The node ID of such a node is unknown, so it looks like an
// unmanaged peer that will keep running. If there is such a node, all unmanaged peers are therefore ignored.
func groupAfterRemoval(observed *census.Census, leaving roster.Ordinals) (after connectedGroup, unreported roster.Ordinals) {
	unreported = slices.DeleteFunc(slices.Clone(leaving), func(ordinal int) bool {
		_, reported := observed.Mesh[ordinal]
		return reported || !workload.IsReady(observed.NodeStates.ByOrdinal[ordinal].Pod)
	})
	known := *observed
	if len(unreported) > 0 && !guardswitch.DisabledByTest("unreported-relay") {
		known.Mesh = observed.Mesh.WithoutOutsidePeers()
	}
	return strongestGroup(&known, mesh.OutsideConnected, leaving), unreported
}

// NextRestartToReconnect returns a validator whose restart may resolve a DependentsError, or nil. A restarted node
// resolves and dials its peers again. attempts counts each validator's earlier restarts for this purpose, by ordinal,
// and maxAttempts is the limit.
func NextRestartToReconnect(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, refusal error, attempts map[int]int, maxAttempts int) *census.Validator {
	var cause *DependentsError
	if !errors.As(refusal, &cause) {
		return nil
	}
	dependents := slices.Clone(cause.Dependents)
	slices.SortStableFunc(dependents, func(a, b int) int { return cmp.Compare(attempts[a], attempts[b]) })
	for _, ordinal := range dependents {
		state := observed.NodeStates.ByOrdinal[ordinal]
		if attempts[ordinal] < maxAttempts && state.CanCreateRevision(state.PodRevision) &&
			!observed.NodeStates.WouldSuspendPin(ordinal, state.PodRevision) && CheckRestart(vnet, observed, ordinal) == nil {
			return observed.Get(ordinal)
		}
	}
	return nil
}

// IsolatedGroups returns the groups of nodes that cannot be contributing to blocks: a group has no peer outside itself,
// and cannot commit blocks alone. power has the validators' voting power by ordinal. The nodes in stopped
// respond, but relay nothing, and are in no group.
func IsolatedGroups(layout roster.Layout, connections mesh.Mesh, power map[int]int64, total int64, stopped ...int) (groups []roster.Ordinals) {
	for _, group := range connections.AssumingAllSynced().ConnectedGroups(mesh.OutsideConnected, stopped...) {
		groupPower := quorum.Power{Total: total}
		for _, ordinal := range layout.ValidatorsOf(group.Ordinals) {
			groupPower.Live += power[ordinal]
		}
		// CometBFT leaves block sync only after it has compared its height with a peer's.
		waitsForPeer := len(group.Ordinals) == 1 && connections[group.Ordinals[0]].Head.CatchingUp
		if !group.HasOutsidePeer && (waitsForPeer || !groupPower.HasQuorum()) {
			groups = append(groups, group.Ordinals)
		}
	}
	slices.SortStableFunc(groups, func(a, b roster.Ordinals) int { return cmp.Compare(len(a), len(b)) })
	return groups
}
