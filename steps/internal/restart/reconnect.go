package restart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file repairs the connections that restarts have cut. CometBFT resolves its peers' names only once, at startup.
// Suppose that nodes A and B restart at about the same time, and get new IP addresses. A DNS cache still answers with
// B's previous address, so A dials that address forever. B cannot dial A either, because B has A's previous address.
// Only another restart helps.
//
// A node without a connection to the other validators is "cut off". A restart that only makes a node resolve and dial
// its peers again is a "redial".

const (
	// MaxRedials is how often a run restarts a validator only because its node is cut off or stuck.
	MaxRedials = 2
	// dialTime is how long a node may take to connect. CometBFT delays its first attempt by up to
	// 3 seconds, and the second by up to 8.
	dialTime = 12 * time.Second
	// DNSCacheTime is the 30 seconds for which CoreDNS caches an answer in most clusters, plus the time that a new pod
	// needs to get its address.
	DNSCacheTime = 35 * time.Second
)

// redialState holds the state of a run's redials.
type redialState struct {
	cutOffSince     map[types.UID]time.Time // when a pod's node was first seen cut off
	counts          map[int]int             // the number of redials, by ordinal
	unverifiedNodes roster.Ordinals         // nodes that were redialed, and have not signed since
	inProgress      bool                    // the last call of Reconnect found a cut-off node that a redial can still fix
}

// DNSCacheMayBeStale reports whether any pod is so new that a DNS cache may still have the address of its predecessor.
// except lists the ordinals of pods to ignore.
func DNSCacheMayBeStale(nodeStates *workload.NodeStates, now time.Time, except ...int) bool {
	for o, pod := range nodeStates.Pods() {
		if !slices.Contains(except, o) && now.Sub(pod.CreationTimestamp.Time) < DNSCacheTime {
			return true
		}
	}
	return false
}

// IsReconnecting reports whether the last call of Reconnect found a cut-off node that it can still repair.
func (r *Runner) IsReconnecting() bool { return r.redials.inProgress }

// RedialedNodes returns the nodes that this run has restarted only because they were cut off or stuck.
func (r *Runner) RedialedNodes() roster.Ordinals { return slices.Sorted(maps.Keys(r.redials.counts)) }

// Reconnect is called on each poll of a wait for restarted validators. If a node cannot vote because it is cut off,
// Reconnect adds the node's redial to podActions, which the caller applies after the poll. On a halted chain, any node
// may be redialed. On a running chain, a node must be in the argument restarted, or must have worked before those
// restarts. Reconnect chooses one node at a time, because nodes that start together do not find each other.
//
// It works even if the chain cannot be queried, and returns a note for the progress log. Call ReconnectOthers after the
// wait.
func (r *Runner) Reconnect(
	ctx context.Context, nodeStates *workload.NodeStates, restarted roster.Ordinals, halted bool, podActions *gate.PodActions,
) (note string) {
	redials := &r.redials
	redials.inProgress = false
	pods := nodeStates.Pods()
	maps.DeleteFunc(pods, func(_ int, pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil })
	var currentSnapshot *census.Census
	if r.LastCensus != nil && r.LastCensus.NodeStates == nodeStates {
		currentSnapshot = r.LastCensus
	}
	peers := r.session.QueryMesh(ctx, currentSnapshot, slices.Sorted(maps.Keys(pods)))
	groups := slices.DeleteFunc(r.findCutOffGroups(nodeStates, peers, restarted, halted), func(group roster.Ordinals) bool {
		return !halted && slices.ContainsFunc(group, r.isSigning)
	})
	if r.isSoleSentryRestarting(peers, restarted) {
		groups = nil
	}
	redials.recordCutOff(nodeStates, peers, slices.Concat(groups...))
	if len(groups) == 0 || guardswitch.DisabledByTest("reconnect") {
		return ""
	}
	// Suppose that two groups were connected only through one node, which now crashes. Once that node is fixed, a
	// redial in one of the groups is enough to join them. So spare the largest group, which is the last in the list.
	if halted && len(groups) > 1 && hasFailingNode(pods, peers) {
		groups = groups[:len(groups)-1]
	}
	chosen, group, note := r.chooseRedial(ctx, nodeStates, peers, groups, r.redialFilter(nodeStates, peers, restarted, halted))
	redials.inProgress = group != nil
	if !redials.inProgress {
		return note
	}
	note = r.session.Layout.Name(chosen) + " has no connection to the other validators"
	// A redial normally waits until no DNS cache can have an outdated address. A node's first redial on a running chain
	// need not wait if a node outside its group has a pod older than DNSCacheTime. The caches have the right address of
	// that pod, and one connection is enough.
	hasLongRunningPeer := slices.ContainsFunc(slices.Collect(maps.Keys(peers)), func(o int) bool {
		return !group.Has(o) && r.session.Now().Sub(nodeStates.ByOrdinal[o].Pod.CreationTimestamp.Time) >= DNSCacheTime
	})
	switch {
	case time.Since(redials.cutOffSince[nodeStates.ByOrdinal[chosen].Pod.UID]) < dialTime ||
		slices.ContainsFunc(slices.Collect(maps.Keys(redials.counts)), redials.isDialingFunc(nodeStates, peers)):
		return note + " yet"
	case (redials.counts[chosen] > 0 || halted || !hasLongRunningPeer) && DNSCacheMayBeStale(nodeStates, r.session.Now(), chosen):
		return note + ", and is restarted once DNS caches have expired"
	}
	podActions.Restart = r.redialFunc(nodeStates, chosen, func() {
		r.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventReconnecting,
			r.session.Layout.Name(chosen)+" has no connection to the other validators, and is restarted so that it resolves its peers' names again")
	})
	return note
}

// hasFailingNode reports whether a node keeps crashing, and does not respond.
func hasFailingNode(pods map[int]*corev1.Pod, peers mesh.Mesh) bool {
	for o, pod := range pods {
		if _, responds := peers[o]; !responds && workload.RestartCount(pod) > 1 {
			return true
		}
	}
	return false
}

// isSoleSentryRestarting reports whether a restarted sentry does not respond yet, and is the only connection of some
// validators to the chain. A redial cannot help those validators, because they have no peer to dial.
func (r *Runner) isSoleSentryRestarting(peers mesh.Mesh, restarted roster.Ordinals) bool {
	return slices.ContainsFunc(restarted, func(o int) bool {
		_, responds := peers[o]
		record := r.PendingTransition(o)
		return roster.IsFollower(o) && !responds && record != nil && (record.Pause || len(record.Dependents) > 0)
	})
}

// redialFilter returns a predicate for the nodes that Reconnect is allowed to restart.
//
// If a restart with a new pod template has halted the chain, that template must be rolled back before a validator with
// another template restarts. A node that already runs the new template gets nothing new from a redial, so it qualifies,
// but only if every restarted node has a peer. Otherwise the template may be what isolates the restarted nodes, and
// further redials would delay the rollback.
func (r *Runner) redialFilter(nodeStates *workload.NodeStates, peers mesh.Mesh, restarted roster.Ordinals, halted bool) func(ordinal int) bool {
	isCandidate := func(o int) bool { return halted || restarted.Has(o) || r.WorkingNodes.Has(o) }
	trial := r.findTemplateTestTransition(restarted)
	if trial == nil || !r.isOnlyCauseOfHalt(nodeStates, restarted) {
		return isCandidate
	}
	if slices.ContainsFunc(restarted, func(o int) bool { return len(peers[o].Peers) == 0 && !peers[o].HasUnidentifiedPeers }) {
		return restarted.Has
	}
	newRevisions := []string{trial.ToRevision}
	if change := network.RolloutOf(r.session.Network, trial.ToRevision); change != nil {
		newRevisions = change.Revisions // each StatefulSet has its own revision of the change
	}
	return func(o int) bool {
		return restarted.Has(o) || isCandidate(o) && slices.Contains(newRevisions, nodeStates.ByOrdinal[o].PodRevision)
	}
}

// isSigning reports whether a recent commit has a validator's vote. That proves a connection, regardless of the peers
// that the nodes report.
func (r *Runner) isSigning(ordinal int) bool {
	if r.LastCensus == nil || time.Since(r.LastCensus.TakenAt) > gate.MaxCheckAge {
		return false
	}
	validator := r.LastCensus.Get(ordinal)
	if validator == nil || r.LastCensus.IsDownButCovered(*validator) {
		return false
	}
	return r.LastCensus.SigningStreak(validator.Identity.Address) > 0 &&
		r.LastCensus.HasSignedSinceStart(validator.Identity.Address, workload.StartedAt(validator.Pod), 1)
}

// isDialingFunc returns a predicate for a restarted validator that is still starting or dialing its peers.
func (s *redialState) isDialingFunc(nodeStates *workload.NodeStates, peers mesh.Mesh) func(ordinal int) bool {
	return func(o int) bool {
		pod := nodeStates.ByOrdinal[o].Pod
		if _, responds := peers[o]; !responds {
			return pod == nil || pod.DeletionTimestamp != nil || workload.StartupProblem(pod) == ""
		}
		cutOffAt, cutOff := s.cutOffSince[pod.UID]
		return cutOff && time.Since(cutOffAt) < dialTime
	}
}

// recordCutOff records when each node in ordinals was first seen cut off. A node that is no longer in ordinals keeps
// its time until it reports a peer or its process restarts, so that a failed query does not reset the time.
func (s *redialState) recordCutOff(nodeStates *workload.NodeStates, peers mesh.Mesh, ordinals roster.Ordinals) {
	previous := s.cutOffSince
	s.cutOffSince = map[types.UID]time.Time{}
	for o, pod := range nodeStates.Pods() {
		switch cutOffAt, started := previous[pod.UID], workload.StartedAt(pod); {
		case ordinals.Has(o):
			s.cutOffSince[pod.UID] = cmp.Or(cutOffAt, time.Now())
		case len(peers[o].Peers) == 0 && !started.IsZero() && cutOffAt.After(started):
			s.cutOffSince[pod.UID] = cutOffAt
		}
	}
}

// findCutOffGroups returns the groups of nodes that are cut off. On a halted chain it returns none while too
// few nodes respond for a quorum, because no connection would then help.
func (r *Runner) findCutOffGroups(nodeStates *workload.NodeStates, peers mesh.Mesh, restarted roster.Ordinals, halted bool) []roster.Ordinals {
	// A node that an upgrade or a recovery has not restarted keeps its connections, but neither votes nor relays votes.
	nodes := roster.Ordinals(slices.Sorted(maps.Keys(peers)))
	outdated := slices.DeleteFunc(slices.Clone(nodes), func(o int) bool {
		return !halted || guardswitch.DisabledByTest("lagging-relay") ||
			!r.hasMissedRecovery(nodeStates, restarted, o) && rollout.UpgradeThatOutdatesPod(r.session.Network, nodeStates.ByOrdinal[o]) == nil
	})
	power, reachable := map[int]int64{}, quorum.Power{}
	for _, member := range r.session.Network.Status.Roster {
		power[int(member.Ordinal)] = member.Power
	}
	if snapshot := r.LastCensus; snapshot != nil {
		for _, validator := range snapshot.Validators {
			power[validator.Ordinal] = validator.Power()
			if validator.HasMovedKey() { // its key is in another network, so its power is counted with the external validators below
				power[validator.Ordinal] = 0
			}
		}
		external := chain.Set{Members: snapshot.ExternalValidators()}.TotalPower()
		reachable = quorum.Power{Total: external, Live: external}
	}
	responding := r.session.Layout.ValidatorsOf(nodes.Without(outdated))
	for ordinal, nodePower := range power {
		reachable.Total += nodePower
		if responding.Has(ordinal) {
			reachable.Live += nodePower
		}
	}
	if reachable.Total == 0 || halted && !reachable.HasQuorum() {
		return nil
	}
	return plan.IsolatedGroups(r.session.Layout, peers, power, reachable.Total, outdated...)
}

// hasMissedRecovery reports whether a recovery has given the restarted nodes a fixed image, which a node lacks.
func (r *Runner) hasMissedRecovery(nodeStates *workload.NodeStates, restarted roster.Ordinals, ordinal int) bool {
	image := workload.NodeContainer(nodeStates.ByOrdinal[ordinal].Pod).Image
	return !restarted.Has(ordinal) && slices.ContainsFunc(restarted, func(o int) bool {
		record := r.PendingTransition(o)
		return record != nil && record.Kind == v1alpha1.TransitionRecover && record.Image != "" && record.Image != image
	})
}

// chooseRedial returns the node to restart next, and its group. If no node can be restarted, the group is nil, and
// the note explains why.
func (r *Runner) chooseRedial(
	ctx context.Context, nodeStates *workload.NodeStates, peers mesh.Mesh, groups []roster.Ordinals, mayRestart func(int) bool,
) (chosen int, group roster.Ordinals, note string) {
	for attempt := range MaxRedials {
		for _, group := range groups {
			for _, ordinal := range group {
				if !mayRestart(ordinal) || r.redials.counts[ordinal] != attempt {
					continue
				}
				// CometBFT rejects a second connection from the same node ID. If every possible peer still has an old
				// connection to this node's ID, all of them would reject the new pod, so a redial is useless.
				if cause := census.ExplainDuplicateNodeID(nodeStates, peers, ordinal); cause != "" &&
					len(peers.StaleConnectionsTo(ordinal)) >= len(peers)-len(group) {
					note = r.session.Layout.Name(ordinal) + " is not restarted: " + cause
				} else if err := r.checkRedialPossible(ctx, nodeStates, ordinal); err != nil {
					note = fmt.Sprintf("%s has no connection to the other validators, and is not restarted: %s", r.session.Layout.Name(ordinal),
						step.QuoteError(ctx, err))
				} else {
					return ordinal, group, ""
				}
			}
		}
	}
	return 0, nil, note
}

// checkRedialPossible returns an error if a node's pod cannot be replaced by an identical pod.
func (r *Runner) checkRedialPossible(ctx context.Context, nodeStates *workload.NodeStates, ordinal int) error {
	nodeState, member, record := nodeStates.ByOrdinal[ordinal], network.RosterEntryOf(r.session.Network, ordinal), r.PendingTransition(ordinal)
	switch {
	case member == nil && !roster.IsFollower(ordinal) || r.session.Layout.IsWatchOnly(ordinal) || !nodeState.ExpectsPod:
		return fault.New(fault.Refused, "Rollcall does not manage its pod")
	case record != nil && (record.Stalled != "" || transition.TraitsOf(record).ReplacesData || gate.OldPodStillExists(nodeState, record)):
		return fault.New(fault.Refused, "its %s is unfinished", transition.TraitsOf(record).Noun)
	case !nodeState.CanCreateRevision(nodeState.PodRevision) && !r.wasEditedDuringUpgrade(nodeStates, ordinal) ||
		rollout.UpgradeThatOutdatesPod(r.session.Network, nodeState) != nil:
		return fault.New(fault.Refused, "its next pod would have another revision")
	case nodeStates.WouldSuspendPin(ordinal, nodeState.PodRevision):
		return fault.New(fault.Refused, "its StatefulSet would meanwhile give the previous revision to every lost pod")
	}
	return precondition.CheckAll(ctx, precondition.Subject{
		Session: r.session, Ordinal: ordinal, Purpose: precondition.Reconnect, Action: precondition.Replace,
		NodeStates: nodeStates, Revision: nodeState.PodRevision, PlannedTransition: cmp.Or(record, r.redialTransition(nodeState)),
	})
}

// redialTransition returns the status entry (transition) for a node that restarts only to reconnect.
func (r *Runner) redialTransition(nodeState workload.NodeState) *v1alpha1.Transition {
	var height int64
	if r.LastCensus != nil {
		height = r.LastCensus.Height
	}
	return gate.NewTransition(v1alpha1.TransitionRestart, height, nodeState)
}

// redialRequest returns the request for a new pod with the same revision. decidedAt is when the node was found unable
// to vote.
func redialRequest(nodeStates *workload.NodeStates, ordinal int, decidedAt time.Time) gate.StopRequest {
	replacement := gate.PodDeletion{Ordinal: ordinal, Pod: nodeStates.ByOrdinal[ordinal].Pod, Revision: nodeStates.ByOrdinal[ordinal].PodRevision}
	return gate.StopRequest{Purpose: precondition.Reconnect, Deletions: []gate.PodDeletion{replacement}, NodeStates: nodeStates, QuorumCheckedAt: decidedAt}
}

// wasEditedDuringUpgrade reports whether a validator's pod template seems to have been edited during its unfinished
// upgrade. The sign of such an edit is that no working pod runs the template. A redial must keep the pod's revision,
// but the StatefulSet would create the new pod from the edited template. So redial reverts the edit first.
func (r *Runner) wasEditedDuringUpgrade(nodeStates *workload.NodeStates, ordinal int) bool {
	for _, other := range nodeStates.ByOrdinal {
		if other.Pod != nil && other.PodRevision == nodeStates.ByOrdinal[ordinal].TemplateRevision && !workload.IsCrashLooping(other.Pod) {
			return false
		}
	}
	record := r.PendingTransition(ordinal)
	return record != nil && record.Kind == v1alpha1.TransitionUpgrade
}

// redialFunc returns a function that redials a node, and calls report if the pod was deleted. The redial is based on
// nodeStates, and is skipped if the function is called too late for that state to be trusted.
func (r *Runner) redialFunc(nodeStates *workload.NodeStates, ordinal int, report func()) func(context.Context) error {
	decidedAt := time.Now()
	return func(ctx context.Context) error {
		deleted, err := r.redial(ctx, nodeStates, ordinal, decidedAt)
		if deleted {
			report()
		}
		return err
	}
}

// redial restarts a node that cannot vote, and keeps its revision. A pending transition stays pending until the new
// pod signs.
func (r *Runner) redial(ctx context.Context, nodeStates *workload.NodeStates, ordinal int, decidedAt time.Time) (deleted bool, _ error) {
	nodeState, thisNode := nodeStates.ByOrdinal[ordinal], roster.Ordinals{ordinal}
	if !nodeState.CanCreateRevision(nodeState.PodRevision) {
		updates := r.RolloutPlanner(nodeStates).UpdatesToRollBack(ordinal, nodeState.PodRevision)
		if err := r.ApplyWorkloadChanges(ctx, updates); err != nil {
			return false, err
		}
		gate.ReportReverted(ctx, r.session, nodeStates, updates)
	}
	if r.PendingTransition(ordinal) == nil {
		var err error
		record := r.redialTransition(nodeState)
		// The new pod loads every edit of a ConfigMap, which a rollback must then be able to undo.
		if record.ConfigMaps, err = r.session.RestartChecker(nodeStates).EditedConfigMaps(ctx, ordinal); err != nil {
			return false, err
		}
		if err := r.BeginTransitions(ctx, map[int]*v1alpha1.Transition{ordinal: record}); err != nil {
			return false, err
		}
		r.redials.unverifiedNodes = r.redials.unverifiedNodes.Union(thisNode)
	}
	err := r.Stop(ctx, redialRequest(nodeStates, ordinal, decidedAt))
	if errors.Is(err, workload.ErrChecksExpired) || gate.RefusalsIn(err) != nil { // the next poll decides again
		dropped, err := r.DropUnstartedTransitions(ctx, thisNode)
		r.redials.unverifiedNodes = r.redials.unverifiedNodes.Without(dropped)
		return false, err
	}
	if err != nil {
		return false, err
	}
	if r.redials.counts == nil {
		r.redials.counts = map[int]int{}
	}
	r.redials.counts[ordinal]++
	return true, nil
}

// ReconnectOthers verifies the validators that were restarted only for a redial. It also redials validators that
// were cut off while the chain continued.
func (r *Runner) ReconnectOthers(ctx context.Context) error {
	for {
		if len(r.redials.unverifiedNodes) == 0 && r.hasDisconnectedOthers() {
			if err := r.awaitRedial(ctx); err != nil {
				return err
			}
		}
		restarted := slices.DeleteFunc(r.redials.unverifiedNodes, func(o int) bool { return r.PendingTransition(o) == nil })
		r.redials.unverifiedNodes = nil
		if len(restarted) == 0 {
			return nil
		}
		if err := r.verifyOrRollBackGroup(ctx, restarted, nil); err != nil {
			return err
		}
	}
}

// isCutOffForGood reports whether a node whose proof was inconclusive needs a user.
//
// Suppose that this run resumes the restarts or rollbacks of an earlier run, and the nodes are still cut off after
// MaxRedials redials. Without a stall, the next run would resume the restarts and redial the nodes again, and so would
// every run after it. Each of those runs would hold the network's lock, which the user needs to fix the problem.
func (r *Runner) isCutOffForGood(ordinal int) bool {
	exhausted := len(r.redials.cutOffSince) > 0 && !r.redials.inProgress &&
		slices.Contains(slices.Collect(maps.Values(r.redials.counts)), MaxRedials)
	record := r.PendingTransition(ordinal)
	rolledBack := transition.TraitsOf(record).IsRollback && r.LastCensus != nil && r.LastCensus.NodeStates.ByOrdinal[ordinal].PodRevision == record.ToRevision
	return r.ResumesEarlierRun && exhausted && (transition.IsPlainRestart(record) || rolledBack)
}

// hasDisconnectedOthers reports whether a node that worked before the restarts seems cut off now: a validator is
// missing from the last commit, or a follower has no peers.
func (r *Runner) hasDisconnectedOthers() bool {
	return r.LastCensus != nil && slices.ContainsFunc(r.WorkingNodes, func(o int) bool {
		validator := r.LastCensus.Get(o)
		if validator != nil && validator.IsFollower() {
			return validator.Node != nil && validator.Node.Peers == 0
		}
		return validator != nil && validator.SetEntry != nil &&
			(r.LastCensus.SigningStreak(validator.Identity.Address) == 0 || r.LastCensus.IsDownButCovered(*validator))
	})
}

// awaitRedial waits until Reconnect has chosen a validator and restarts it, or finds nothing to repair.
func (r *Runner) awaitRedial(ctx context.Context) error {
	poll := gate.WithPodActions(r.session, func(ctx context.Context, podActions *gate.PodActions) (step.PollResult, error) {
		nodeStates, err := r.session.Workload.List(ctx)
		if err != nil {
			return step.PollResult{}, err
		}
		const chainHalted = false
		note := r.Reconnect(ctx, nodeStates, nil, chainHalted, podActions)
		return step.DoneIf(!r.redials.inProgress, note), nil
	})
	return r.session.Wait(ctx, "validators that have lost their peers",
		r.StartTimeout()+DNSCacheTime+dialTime, time.Second, func(ctx context.Context) (step.PollResult, error) {
			outcome, err := poll(ctx)
			outcome.Done = outcome.Done || len(r.redials.unverifiedNodes) > 0
			return outcome, err
		})
}
