// Package rollout decides which revision of its pod template each node must run, now and if its pod is lost. It
// performs no I/O, so runs, dry runs and reconcile reach the same decision. workload.Apply writes the result.
//
// A node's proven revision is the revision with which it last worked. docs/development/spec/restarts.md explains the
// rules:
//
//  1. A node keeps its proven revision until the new pod template is requested for it.
//  2. Any other revision is unverified: if the node fails with it, the node returns to its proven revision.
//  3. No rollback crosses a chain upgrade or a data migration. A failed change is retried only on a new request.
//  4. A StatefulSet gives every lost pod the same revision. If a node has migrated its data, that node's
//     revision is chosen. Otherwise the revision that most of the voting power runs is chosen.
//  5. An upgrade or a recovery adds its image to the chosen revision, once the node has halted.
package rollout

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// Planner chooses the nodes' revisions from a network's status and workloads at one moment. It is not safe for
// concurrent use.
type Planner struct {
	vnet      *v1alpha1.ValidatorNetwork
	states    *workload.NodeStates
	decisions map[int]*statefulSetDecision // a cache, by the ordinal of each node of the StatefulSet
}

// NewPlanner returns a Planner for the given status and workloads.
func NewPlanner(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) *Planner {
	return &Planner{vnet: vnet, states: states, decisions: map[int]*statefulSetDecision{}}
}

// ProvenRevision returns the revision with which a node last worked; empty if it has neither a pod nor a record.
//
// status.provenRevisions records that revision, but the record may be missing or outdated: another tool may have
// replaced the pod since the last reconciliation. So the pod's own revision normally counts as proven. The exception
// is a revision that the status shows to be unverified or failed, in the node's transition (its unfinished change),
// status.rollouts or status.failedRevisions. This is the only function that makes up for a missing record.
func (f *Planner) ProvenRevision(node int) string {
	state, pending := f.states.ByOrdinal[node], network.TransitionOf(f.vnet, node)
	switch {
	case pending == nil, pending.FromRevision == "":
	case transition.TraitsOf(pending).IsRollback:
		return pending.ToRevision
	case replacedWithoutRollback(pending, state) && UpgradeThatOutdatesPod(f.vnet, state) == nil:
		return state.PodRevision
	case pending.FromRevision != state.PodRevision:
		return pending.FromRevision
	}
	if state.PodRevision == "" || network.RolloutOf(f.vnet, state.PodRevision) != nil || network.IsRevisionFailed(f.vnet, state.PodRevision) {
		return cmp.Or(f.recordedRevision(node), state.PodRevision)
	}
	return state.PodRevision
}

// replacedWithoutRollback reports whether a node's pod was replaced by a transition that is never rolled back, such as an
// upgrade or a recovery.
func replacedWithoutRollback(pending *v1alpha1.Transition, state workload.NodeState) bool {
	withoutTrial := transition.TraitsOf(pending).RestartsAtHalt || transition.TraitsOf(pending).ReplacesData && pending.NoRollback && workload.UnpullableImage(state.Pod) == ""
	return withoutTrial && state.Pod != nil && string(state.Pod.UID) != pending.Pod
}

// recordedRevision returns a node's entry in status.provenRevisions. It returns "" if that revision predates an upgrade
// that the node's pod has already received.
func (f *Planner) recordedRevision(node int) string {
	revision := f.vnet.Status.ProvenRevisions[f.states.Layout.Name(node)]
	if upgrade := UpgradeThatOutdates(f.vnet, revision, ""); upgrade != nil && upgrade != UpgradeThatOutdatesPod(f.vnet, f.states.ByOrdinal[node]) {
		return ""
	}
	return revision
}

// HasLeftRecordedRevision reports whether a node's pod has another revision than the one with which the node was last
// seen to work.
func (f *Planner) HasLeftRecordedRevision(node int) bool {
	recorded, current := f.recordedRevision(node), f.states.ByOrdinal[node].PodRevision
	return recorded != "" && current != "" && recorded != current
}

// mayHaveMigrated reports whether a node's pod has a revision that may have migrated its data.
func (f *Planner) mayHaveMigrated(node int) bool {
	revision, pending := f.states.ByOrdinal[node].PodRevision, network.TransitionOf(f.vnet, node)
	return network.IsRevisionIrreversible(f.vnet, revision) || network.MightMigrateData(pending) && pending.ToRevision == revision
}

// RequiredRevision returns the revision that a node must run if its unverified change is abandoned now. That is
// normally its proven revision.
//
// Suppose, however, that the node has already started with revision B, which may have migrated its data. The proven
// revision may be unable to open that data, so the result is B. In a shared StatefulSet, the other nodes would get B
// too when they lose their pods. There the result is B only if B can start.
func (f *Planner) RequiredRevision(node int) string {
	if f.mayHaveMigrated(node) &&
		(!f.states.SharesStatefulSet(node) || f.revisionCanStart(node) && !guardswitch.DisabledByTest("migration-before-a-halt")) {
		return f.states.ByOrdinal[node].PodRevision
	}
	return f.ProvenRevision(node)
}

// revisionCanStart reports whether the revision of a node's pod can start. That is true in these cases:
//   - The node runs.
//   - The node has exited only because it reached an upgrade height or a halt height.
//   - The node exits in the same way as a node with another revision, so the revision is not the cause.
func (f *Planner) revisionCanStart(node int) bool {
	state := f.states.ByOrdinal[node]
	exit := workload.LastExit(state.Pod)
	if exit == nil || workload.IsReady(state.Pod) {
		return workload.NodeContainerStatus(state.Pod).State.Running != nil
	}
	for _, other := range f.states.ByOrdinal {
		if other.PodRevision == state.PodRevision || workload.IsReady(other.Pod) {
			continue
		}
		if sameCause(exit, workload.LastExit(other.Pod)) && !network.IsRevisionFailed(f.vnet, state.PodRevision) {
			return true
		}
	}
	return nodelog.LastMessage(exit.Message, nodelog.UpgradeNeeded, nodelog.HaltReached).Kind != nodelog.Unrecognized
}

// sameCause reports whether two containers seem to have exited for the same cause. Two exits with code 1 and no
// message do not count as the same cause, because any invalid setting produces such an exit.
func sameCause(a, b *corev1.ContainerStateTerminated) bool {
	return b != nil && a.ExitCode == b.ExitCode &&
		(a.Message != "" || a.ExitCode != 1) &&
		nodelog.CrashCause(a.Message) == nodelog.CrashCause(b.Message)
}

// statefulSetDecision is the decision for one StatefulSet.
type statefulSetDecision struct {
	nodes      roster.Ordinals
	base       string   // the revision that suits all of its nodes best
	baseWorks  bool     // base has not failed, or a node has worked with it anyway
	superseded []string // the revisions that may be unable to open the migrated data of one of its nodes
}

// BaseRevision returns the revision that suits all nodes of a node's StatefulSet best; empty if none has a revision.
func (f *Planner) BaseRevision(node int) string { return f.decisionFor(node).base }

// isSuperseded reports whether a revision may be unable to open the migrated data of another node in the
// StatefulSet.
func (f *Planner) isSuperseded(node int, revision string) bool {
	decision := f.decisionFor(node)
	return f.states.SharesStatefulSet(node) && revision != decision.base &&
		slices.Contains(decision.superseded, revision) && !guardswitch.DisabledByTest("irreversible-change")
}

func (f *Planner) decisionFor(node int) *statefulSetDecision {
	if decision := f.decisions[node]; decision != nil {
		return decision
	}
	decision := &statefulSetDecision{nodes: roster.Ordinals{node}, superseded: slices.Clip(f.vnet.Status.SupersededRevisions)}
	if f.states.SharesStatefulSet(node) {
		decision.nodes = slices.DeleteFunc(slices.Sorted(maps.Keys(f.states.ByOrdinal)),
			func(ordinal int) bool { return !f.states.InSameStatefulSet(ordinal, node) })
	}
	f.chooseStatefulSetBase(decision)
	for _, ordinal := range append(slices.Clip(decision.nodes), node) {
		f.decisions[ordinal] = decision
	}
	return decision
}

// candidate describes a revision that some nodes of a StatefulSet need, for ranking it against the other revisions.
type candidate struct {
	isUpgraded   bool  // it does not predate a chain upgrade
	hasFailed    bool  // it is recorded as failed, or a node crashes with it
	hasWorked    bool  // a node has worked with it
	isTemplate   bool  // it is the StatefulSet's current pod template
	power, nodes int64 // the voting power and the number of the nodes that need the revision
}

// works reports whether the revision can be expected to work. A failure can have had another cause than the revision.
func (c candidate) works() bool { return c.hasWorked || !c.hasFailed }

// chooseStatefulSetBase sets the base revision of a StatefulSet by rule 4 of the package comment.
func (f *Planner) chooseStatefulSetBase(decision *statefulSetDecision) {
	candidates := map[string]candidate{}
	for _, ordinal := range decision.nodes {
		state, revision, entry := f.states.ByOrdinal[ordinal], f.RequiredRevision(ordinal), network.RosterEntryOf(f.vnet, ordinal)
		if revision == "" || !state.ExpectsPod && state.Pod == nil {
			continue
		}
		option, proven := candidates[revision], f.ProvenRevision(ordinal)
		if proven != revision {
			decision.superseded = append(decision.superseded, proven)
		}
		option.nodes++
		if entry != nil {
			option.power += entry.Power
		}
		option.hasWorked = option.hasWorked || proven != revision ||
			f.recordedRevision(ordinal) == revision || entry != nil && entry.Signing
		option.hasFailed = option.hasFailed || network.IsRevisionFailed(f.vnet, revision) || f.crashesWithNewRevision(ordinal, revision)
		option.isUpgraded = UpgradeThatOutdates(f.vnet, revision, "") == nil && UpgradeThatOutdatesPod(f.vnet, state) == nil
		option.isTemplate = revision == state.TemplateRevision
		candidates[revision] = option
	}
	var bestRank []int64
	for _, revision := range slices.Sorted(maps.Keys(candidates)) {
		option, opensData := candidates[revision], !slices.Contains(decision.superseded, revision) || guardswitch.DisabledByTest("migration-of-a-failed-roll")
		// The criteria are compared in this order.
		rank := []int64{
			score(option.isUpgraded),
			score(option.works()),
			score(opensData),
			score(option.power > 0), // a revision that only nodes without voting power run may never have been tried
			score(!network.IsRevisionFailed(f.vnet, revision)),
			option.power,
			option.nodes,
			score(!option.isTemplate),
		}
		if slices.Compare(rank, bestRank) > 0 {
			decision.base, decision.baseWorks, bestRank = revision, option.works(), rank
		}
	}
}

// crashesWithNewRevision reports whether a node has worked with another revision, and cannot start with the given one.
// No run records such a failure if a lost pod has received the revision, for example under OnDelete.
func (f *Planner) crashesWithNewRevision(node int, revision string) bool {
	state := f.states.ByOrdinal[node]
	return state.Pod != nil && state.PodRevision == revision && f.HasLeftRecordedRevision(node) &&
		workload.IsCrashLooping(state.Pod) && !f.revisionCanStart(node)
}

func score(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
