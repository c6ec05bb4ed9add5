package plan

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file checks that the evictions of a node drain cannot disconnect the validators from each other. An evicted node
// may be the only relay between other validators.

const (
	// maxCheckedEvictions is how many concurrent evictions under one budget are checked for connectivity.
	// The combinations grow exponentially with it.
	maxCheckedEvictions = 2
	// maxConnectivityChecks bounds the work of connectivityBlocker. It is reached only if many PodDisruptionBudgets
	// allow evictions at once. The result is then a refusal, so the caller tries fewer budgets.
	maxConnectivityChecks = 1000
)

// ConnectingFollowers returns the followers that a member of the consensus set needs. Unless IsConnectedWithoutFollowers, that is
// each follower that a member has as a peer, or that has not reported its peers.
func ConnectingFollowers(observed *census.Census) roster.Ordinals {
	followers := ordinalsOf(observed.Followers())
	if len(followers) == 0 || observed.Mesh == nil {
		return followers
	}
	if IsConnectedWithoutFollowers(observed) {
		return nil
	}
	return slices.DeleteFunc(followers, func(follower int) bool {
		connections, reported := observed.Mesh[follower]
		return reported && !slices.ContainsFunc(observed.AllNodes(), func(member census.Validator) bool {
			return member.SetEntry != nil && slices.ContainsFunc(observed.Mesh[member.Ordinal].Peers, func(peer chain.Peer) bool { return peer.ID == connections.ID })
		})
	})
}

// IsConnectedWithoutFollowers reports whether the members of the consensus set reach each other and a quorum without any follower.
func IsConnectedWithoutFollowers(observed *census.Census) bool {
	followers := ordinalsOf(observed.Followers())
	with, without := strongestGroup(observed, mesh.OutsideConnected, nil), strongestGroup(observed, mesh.OutsideConnected, followers)
	return without.HasQuorum() && len(with.ordinals.Without(followers).Without(without.ordinals)) == 0
}

// connectivityBlocker returns why concurrent evictions could leave no quorum connected; empty if they cannot. Each
// element of evictions stands for one allowed eviction, and lists the validators whose pod it could remove.
func connectivityBlocker(observed *census.Census, evictions [][]census.Validator) string {
	if len(evictions) == 0 {
		return ""
	}
	stack := [][][]census.Validator{evictions}
	for checks := 0; len(stack) > 0; checks++ {
		if checks == maxConnectivityChecks {
			return "too many concurrent evictions are allowed to check that a quorum stays connected"
		}
		candidateLists := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		// If a quorum stays connected even when all candidates are evicted, every smaller set of evictions is safe too.
		// Otherwise split the longest list, and check each half.
		candidates := slices.Concat(candidateLists...)
		if staysConnected(observed, candidates...) {
			continue
		}
		longest := 0
		for i := range candidateLists {
			if len(candidateLists[i]) > len(candidateLists[longest]) {
				longest = i
			}
		}
		if len(candidateLists[longest]) == 1 {
			return describeDisconnect(observed, candidates)
		}
		for half := range slices.Chunk(candidateLists[longest], (len(candidateLists[longest])+1)/2) {
			stack = append(stack, slices.Replace(slices.Clone(candidateLists), longest, longest+1, half))
		}
	}
	return ""
}

func describeDisconnect(observed *census.Census, evicted []census.Validator) string {
	ordinals := slices.Compact(ordinalsOf(evicted))
	for _, validator := range observed.AllNodes() {
		if isUnidentified(observed, validator, ordinals) {
			return fmt.Sprintf("the peers of %s are unknown: make the RPC method net_info of its node reachable", observed.DisplayName(validator.Ordinal))
		}
	}
	return fmt.Sprintf("no quorum would be connected without %s: list more validators in p2p.persistent_peers of the other nodes, and restart those with %s",
		fault.JoinNames(observed.NodeStates.Layout.Names(ordinals)), remedy.Roll("NAME"))
}
