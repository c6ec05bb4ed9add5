package pending

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file decides, for each operation, what happens to an unfinished change that an earlier run has left: whether the
// operation continues the change, ignores it, or is blocked by it.

// situation describes a validator's pending transition in relation to the current run.
type situation struct {
	*v1alpha1.Transition
	isDesired            bool // the validator is in the desired set of this run
	isNamed              bool // the user has named this validator in the command
	runHasNames          bool // the user has named at least one node in the command
	runNamesRepairTarget bool // the run may be a repair: it names a non-validator node, or a validator with a transition
	runIsResumed         bool // the run only finishes earlier work
	chainRunning         bool // the chain is known to produce blocks
	chainHalted          bool // the chain is known to be halted
	needsScaleUp         bool // the transition has stalled, and only a scale-up gives the validator a pod again
	dataReplaced         bool // an earlier attempt of the run has replaced the chain data
	keyChanged           bool // the transition has changed the key, and only its verification is missing
	isFollower           bool // the node is not a validator, but a sentry, RPC node or seed
	haltHeightUrgent     bool // the run changes a halt height that cannot wait
}

// situationOf describes a validator that has a pending transition. snapshot may be nil.
func situationOf(session *step.Session, snapshot *census.Census, ordinal int) situation {
	return situation{
		Transition:  network.TransitionOf(session.Network, ordinal),
		isDesired:   session.DesiredNodes().Has(ordinal),
		isNamed:     slices.Contains(session.Common.Names, session.Layout.Name(ordinal)),
		isFollower:  roster.IsFollower(ordinal),
		runHasNames: len(session.Common.Names) > 0,
		runNamesRepairTarget: slices.ContainsFunc(network.NodesInTransition(session.Network).Union(session.Layout.Followers()),
			func(other int) bool { return slices.Contains(session.Common.Names, session.Layout.Name(other)) }),
		runIsResumed: session.Common.Resume,
		chainRunning: producesBlocks(snapshot),
		chainHalted:  snapshot != nil && snapshot.IsHalted(),
		needsScaleUp: snapshot != nil && !snapshot.NodeStates.ByOrdinal[ordinal].ExpectsPod && awaitsPod(network.TransitionOf(session.Network, ordinal)),
		dataReplaced: plan.HasResynced(session.Network.Status.LastOperation, session.Common.RunUID),
		keyChanged:   plan.KeyChanged(network.RosterEntryOf(session.Network, ordinal), network.TransitionOf(session.Network, ordinal)),
		haltHeightUrgent: session.Common.Resume && operation.Get(session.Common.Operation).SelectsPods &&
			snapshot != nil && plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators).IsUrgent(),
	}
}

// awaitsPod reports whether a transition is stalled, and it is safe to give its node a new pod. That is not safe for
// every kind: a move of the validator's key or a resync may have stopped the pod on purpose.
func awaitsPod(current *v1alpha1.Transition) bool {
	traits := transition.TraitsOf(current)
	releasedToSigner := current.Kind == v1alpha1.TransitionHandover && !current.AwaitsRelease() && current.Side == "" && current.ToCluster == ""
	return current.Stalled != "" && (traits.CompletesWhenPodWorks && !traits.RestartsAtHalt || releasedToSigner)
}

func producesBlocks(snapshot *census.Census) bool { return snapshot != nil && !snapshot.IsHalted() }

func (s situation) isStalled() bool { return s.Stalled != "" }

// rule is how one operation treats pending transitions.
type rule struct {
	// takesOver reports whether the operation's own steps continue a transition. The run first tries
	// to finish every other transition.
	takesOver func(situation) bool
	// finishesTrialFirst means that on a running chain, the run first tries to finish the trial of a change, or its rollback.
	// The operation keeps the pod's revision, which might otherwise be one that fails.
	finishesTrialFirst bool
	// blockedBy reports whether a transition that could not be finished blocks the operation. It is consulted for
	// desired validators and for named non-validator nodes. In a resumed run, most transitions block regardless; see
	// blocks.
	blockedBy func(situation) bool
	// neverBlocked means that no transition blocks the operation, not even in a resumed run.
	neverBlocked bool
	// failsOnTransientError ends the run if the chain is running and the attempt to finish a transition fails for a
	// transient cause. The step's retry then makes another attempt before the operation starts.
	failsOnTransientError bool
	// mayEndHalt means that the operation may repair a halted chain. On such a chain, the run does not try to finish a
	// transition that only waits for blocks.
	mayEndHalt bool
}

// rules states which pending transition blocks which operation.
var rules = map[operation.Name]rule{
	operation.ScaleUp: {takesOver: matchNone, blockedBy: blocksScaleUp},
	operation.Replace: {takesOver: matchNone, blockedBy: blocksScaleUp},
	// A validator that is down does not keep another validator from leaving.
	operation.ScaleDown: {takesOver: matchNone, blockedBy: matchNone},
	operation.Remove:    {takesOver: matchNone, blockedBy: matchNone},
	operation.Unjail:    {takesOver: matchNone, blockedBy: func(s situation) bool { return s.isNamed }},
	operation.Roll: {takesOver: matchNone, blockedBy: func(s situation) bool {
		// The restart of a named node supersedes its transition. A resync in progress still blocks, because the restart
		// would not withdraw the node's request to replace its data.
		if s.isNamed {
			return transition.TraitsOf(s.Transition).ReplacesData && !s.isStalled()
		}
		// A stalled transition of another validator does not block the roll in two cases:
		//   - The roll may itself be a repair. If validator-1 and validator-2 are both stalled, each would block the
		//     restart that repairs the other.
		//   - The chain is halted, and the user has named the nodes to restart. The stalled validator cannot be
		//     repaired first, because its repair is verified by new blocks.
		if (s.runNamesRepairTarget || s.runHasNames && s.chainHalted) && s.isStalled() {
			return false
		}
		return s.runHasNames || transition.TraitsOf(s.Transition).FinishingOperation != operation.Roll
	}},
	// Nothing blocks an upgrade, because the chain halts for it in any case. But once the upgrade has begun, it holds
	// the network's lock until the upgrade height, and no other run can finish a transition. So if the attempt to
	// finish a transition fails for a transient cause, that attempt is retried before the upgrade begins.
	operation.Upgrade: {
		takesOver: func(s situation) bool { return s.Kind == v1alpha1.TransitionUpgrade },
		blockedBy: matchNone, neverBlocked: true, failsOnTransientError: true,
	},
	operation.Resync: {
		// A resync takes over the named validator's transition, because damaged data may be why that transition is
		// pending.
		takesOver: func(s situation) bool {
			keyIsSettled := !transition.TraitsOf(s.Transition).ChangesKey || s.keyChanged && s.isStalled()
			return s.isNamed && keyIsSettled && !s.dataReplaced
		},
		// Only one resync runs at a time. Other validators' restarts do not block it, because package gate checks that
		// the chain keeps its quorum without the validator.
		blockedBy: func(s situation) bool {
			return s.isNamed || transition.TraitsOf(s.Transition).ReplacesData && (!s.chainHalted || !s.isStalled())
		},
		mayEndHalt: true, finishesTrialFirst: true,
	},
	operation.Handover: {takesOver: matchRepeatedCommand(v1alpha1.TransitionHandover), blockedBy: func(s situation) bool {
		// A stalled restart of the named validator may be stalled only for lack of a signer, which the handover provides.
		mayLackOnlyASigner := s.isNamed && s.isStalled() && transition.TraitsOf(s.Transition).IsRestartOrRollback()
		return !mayLackOnlyASigner
	}},
	operation.Rotate:  {takesOver: matchRepeatedCommand(v1alpha1.TransitionRotate), blockedBy: matchAll},
	operation.Recover: {takesOver: matchRepeatedCommand(v1alpha1.TransitionRecover), blockedBy: matchAll},
}

// ruleOf returns an operation's rule. An operation without an entry gets the strictest rule.
func ruleOf(name operation.Name) rule {
	if r, ok := rules[name]; ok {
		return r
	}
	return rule{takesOver: matchNone, blockedBy: matchAll}
}

// blocks reports whether a transition that could not be finished blocks the run.
func (r rule) blocks(s situation) bool {
	if r.neverBlocked || s.haltHeightUrgent && s.isStalled() {
		return false
	}
	if s.isFollower && !s.runIsResumed {
		return s.isNamed && r.blockedBy(s)
	}
	stalledFollower := s.isFollower && s.isStalled()
	blocksResumedRun := s.runIsResumed && !stalledFollower
	return blocksResumedRun || s.isDesired && r.blockedBy(s)
}

// leavesToOperation reports whether a transition is left to the operation's own steps without an attempt to finish it.
func (r rule) leavesToOperation(s situation) bool {
	isTrial := transition.TraitsOf(s.Transition).IsRollback || transition.IsRestartWithRollback(s.Transition)
	finishesFirst := r.finishesTrialFirst && isTrial && !s.isStalled() && !s.chainHalted
	return r.takesOver(s) && !finishesFirst
}

// postpones reports whether a transition is left unfinished for now, because it only waits for blocks, and this run may
// be the repair that ends the chain's halt.
func (r rule) postpones(snapshot *census.Census, ordinal int, current *v1alpha1.Transition) bool {
	needsBlocks := current.AwaitsRelease() || transition.IsPlainRestart(current)
	if !r.mayEndHalt || !needsBlocks {
		return false
	}
	return snapshot != nil && snapshot.IsHalted() && !gate.OldPodStillExists(snapshot.NodeStates.ByOrdinal[ordinal], current)
}

func matchNone(situation) bool { return false }

func matchAll(situation) bool { return true }

// matchRepeatedCommand matches a transition of the given kind if a user runs the command that started it again, for
// the same validator.
func matchRepeatedCommand(kind v1alpha1.TransitionKind) func(situation) bool {
	return func(s situation) bool { return s.Kind == kind && s.isNamed && !s.runIsResumed }
}

// blocksScaleUp reports whether a transition blocks a scale-up. It never does on a halted chain, where the scale-up
// restores missing pods.
func blocksScaleUp(s situation) bool {
	return s.chainRunning && !s.needsScaleUp && (s.isStalled() || !transition.TraitsOf(s.Transition).IsRollingRestart)
}
