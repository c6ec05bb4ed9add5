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

// This file decides, for each operation, what happens to an unfinished change that an earlier run (one execution of an
// operation) has left: whether the operation continues the change, ignores it, or is blocked by it.

// situation describes a validator's pending transition in relation to the current run. A transition is an unfinished
// change, such as a restart or a key rotation. It is stalled if it needs manual intervention.
type situation struct {
	*v1alpha1.Transition
	desired     bool // the validator is in the desired set of this run
	named       bool // the user has named this validator in the command
	anyNamed    bool // the user has named any validator in the command
	namesRepair bool // the command names a non-validator node, or a validator that has a transition
	resumed     bool // the run only finishes earlier work
	running     bool // the chain is known to produce blocks
	halted      bool // the chain is known to be halted
	stopped     bool // the transition has stalled, and only a scale-up gives the validator a pod again
	resynced    bool // an earlier attempt of the run has replaced the chain data
	rekeyed     bool // the transition has changed the key, and only its verification is missing
	follower    bool // the node is not a validator, but a sentry, RPC node or seed
	urgent      bool // the run changes a halt height that cannot wait
}

// situationOf describes a validator that has a pending transition. snapshot is the observed state of the pods and the
// chain, and may be nil.
func situationOf(session *step.Session, snapshot *census.Census, ordinal int) situation {
	return situation{
		Transition: network.Transition(session.Network, ordinal),
		desired:    session.WantedNodes().Has(ordinal),
		named:      slices.Contains(session.Common.Names, session.Order.Name(ordinal)),
		follower:   roster.IsFollower(ordinal),
		anyNamed:   len(session.Common.Names) > 0,
		namesRepair: slices.ContainsFunc(network.InTransition(session.Network).And(session.Order.Followers()),
			func(other int) bool { return slices.Contains(session.Common.Names, session.Order.Name(other)) }),
		resumed:  session.Common.Resume,
		running:  producesBlocks(snapshot),
		halted:   snapshot != nil && snapshot.Halted(),
		stopped:  snapshot != nil && !snapshot.Units.Each[ordinal].Asked && awaitsPod(network.Transition(session.Network, ordinal)),
		resynced: plan.Resynced(session.Network.Status.LastOperation, session.Common.RunUID),
		rekeyed:  plan.KeyChanged(network.Entry(session.Network, ordinal), network.Transition(session.Network, ordinal)),
		urgent: session.Common.Resume && operation.Of(session.Common.Operation).SelectsPods &&
			snapshot != nil && plan.PendingHaltHeight(session.Network, snapshot, session.Wanted).Urgent(),
	}
}

// awaitsPod reports whether a transition is stalled and may get a new pod. Not every kind may: a move of the
// validator's key or a resync may have stopped the pod on purpose.
func awaitsPod(current *v1alpha1.Transition) bool {
	return current.Stalled != "" && transition.Of(current).OnlyNeedsPod && !transition.Of(current).AtHalt
}

func producesBlocks(snapshot *census.Census) bool { return snapshot != nil && !snapshot.Halted() }

func (s situation) stalled() bool { return s.Stalled != "" }

// rule is how one operation treats pending transitions.
type rule struct {
	// takesOver reports whether the operation's own steps continue a transition. The run first tries
	// to finish every other transition.
	takesOver func(situation) bool
	// blockedBy reports whether a transition that could not be finished blocks the operation. It applies to the
	// transitions of desired validators, in a run that is not resumed.
	blockedBy func(situation) bool
	// neverBlocked means that no transition blocks the operation, not even in a resumed run.
	neverBlocked bool
	// failsOnTransientError ends the run if the chain is running and the attempt to finish a transition fails for a
	// transient cause. The attempt is then retried before the operation starts.
	retriesFirst bool
	// mayEndHalt means that the operation may repair a halted chain. On such a chain, the run does not try to finish a
	// transition that only waits for blocks.
	endsHalt bool
}

// rules states which pending transition blocks which operation.
var rules = map[operation.Name]rule{
	operation.ScaleUp: {takesOver: none, blockedBy: blocksNewPods},
	operation.Replace: {takesOver: none, blockedBy: blocksNewPods},
	// A validator that is down does not keep another validator from leaving.
	operation.ScaleDown: {takesOver: none, blockedBy: none},
	operation.Remove:    {takesOver: none, blockedBy: none},
	operation.Unjail:    {takesOver: none, blockedBy: func(s situation) bool { return s.named }},
	operation.Roll: {takesOver: none, blockedBy: func(s situation) bool {
		if s.named { // the rolling restart supersedes the transition, but would not withdraw the request for a resync
			return transition.Of(s.Transition).ReplacesData && !s.stalled()
		}
		// A stalled transition must not block the restart that repairs another validator, or two stalled validators
		// would block each other. During a halt it also must not block a restart of named validators, because the
		// stalled validator's own repair cannot be verified without blocks.
		if (s.namesRepair || s.anyNamed && s.halted) && s.stalled() {
			return false
		}
		return s.anyNamed || transition.Of(s.Transition).Finisher != operation.Roll
	}},
	// Nothing blocks an upgrade, because the chain halts for it in any case. But the upgrade holds the network's lock
	// until the upgrade height, and no repair can run meanwhile. A repair that may still succeed is therefore retried
	// first.
	operation.Upgrade: {
		takesOver: func(s situation) bool { return s.Kind == v1alpha1.TransitionUpgrade },
		blockedBy: none, neverBlocked: true, retriesFirst: true,
	},
	operation.Resync: {
		// A resync continues the named validator's transition, because damaged data may be why that transition is
		// pending.
		takesOver: func(s situation) bool {
			keyIsSettled := !transition.Of(s.Transition).ChangesKey || s.rekeyed && s.stalled()
			return s.named && keyIsSettled && !s.resynced
		},
		// One resync runs at a time. Package gate checks that the chain keeps its quorum without the validator.
		blockedBy: func(s situation) bool {
			return s.named || transition.Of(s.Transition).ReplacesData && (!s.halted || !s.stalled())
		},
		endsHalt: true,
	},
	operation.Handover: {takesOver: repeated(v1alpha1.TransitionHandover), blockedBy: func(s situation) bool {
		mayLackOnlyASigner := s.named && s.stalled() && transition.Of(s.Transition).RestartsOnly()
		return !mayLackOnlyASigner
	}},
	operation.Rotate:  {takesOver: repeated(v1alpha1.TransitionRotate), blockedBy: all},
	operation.Recover: {takesOver: repeated(v1alpha1.TransitionRecover), blockedBy: all},
}

// ruleOf returns an operation's rule. An operation without an entry gets the strictest rule.
func ruleOf(name operation.Name) rule {
	if r, ok := rules[name]; ok {
		return r
	}
	return rule{takesOver: none, blockedBy: all}
}

// blocks reports whether a transition that could not be finished blocks the run.
func (r rule) blocks(s situation) bool {
	if r.neverBlocked || s.urgent && s.stalled() {
		return false
	}
	if s.follower && !s.resumed {
		return s.named && r.blockedBy(s)
	}
	stalledFollower := s.follower && s.stalled()
	return s.resumed && !stalledFollower || s.desired && r.blockedBy(s)
}

// postpones reports whether a transition waits until this run has ended the chain's halt.
func (r rule) postpones(snapshot *census.Census, ordinal int, current *v1alpha1.Transition) bool {
	needsBlocks := current.AwaitsRelease() || transition.Plain(current)
	if !r.endsHalt || !needsBlocks {
		return false
	}
	return snapshot != nil && snapshot.Halted() && !gate.Untouched(snapshot.Units.Each[ordinal], current)
}

func none(situation) bool { return false }

func all(situation) bool { return true }

// matchRepeatedCommand matches a transition of the given kind if a user runs the command that started it again, for
// the same validator.
func repeated(kind v1alpha1.TransitionKind) func(situation) bool {
	return func(s situation) bool { return s.Kind == kind && s.named && !s.resumed }
}

// blocksNewPods reports whether a transition blocks a scale-up. It never does on a halted chain, where the scale-up
// restores missing pods.
func blocksNewPods(s situation) bool {
	return s.running && !s.stopped && (s.stalled() || !transition.Of(s.Transition).Trial)
}
