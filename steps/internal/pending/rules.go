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

// situation describes a validator's pending transition in relation to the current run. A transition is an unfinished
// change, such as a restart or a key rotation. It is stalled if it needs manual intervention.
type situation struct {
	*v1alpha1.Transition
	desired     bool // the validator is in the desired set of this run
	named       bool // the run names the validator
	anyNamed    bool // the run names validators
	namesRepair bool // the run names a follower, or a validator that has a transition
	resumed     bool // the run only finishes earlier work
	running     bool // the chain is known to produce blocks
	halted      bool // the chain is known to be halted
	stopped     bool // the transition has stalled, and only a scale-up gives the validator a pod again
	resynced    bool // an earlier attempt of the run has replaced the chain data
	rekeyed     bool // the transition has changed the key, and only its verification is missing
	follower    bool // the node is a sentry, RPC node or seed
	urgent      bool // the run changes a halt height that cannot wait
}

// situationOf describes a validator that has a pending transition. c is the snapshot of the chain, and may be nil.
func situationOf(s *step.Session, c *census.Census, ordinal int) situation {
	return situation{
		Transition: network.Transition(s.Network, ordinal),
		desired:    s.WantedNodes().Has(ordinal),
		named:      slices.Contains(s.Common.Names, s.Order.Name(ordinal)),
		follower:   roster.IsFollower(ordinal),
		anyNamed:   len(s.Common.Names) > 0,
		namesRepair: slices.ContainsFunc(network.InTransition(s.Network).And(s.Order.Followers()),
			func(o int) bool { return slices.Contains(s.Common.Names, s.Order.Name(o)) }),
		resumed:  s.Common.Resume,
		running:  producesBlocks(c),
		halted:   c != nil && c.Halted(),
		stopped:  c != nil && !c.Units.Each[ordinal].Asked && awaitsPod(network.Transition(s.Network, ordinal)),
		resynced: plan.Resynced(s.Network.Status.LastOperation, s.Common.RunUID),
		rekeyed:  plan.KeyChanged(network.Entry(s.Network, ordinal), network.Transition(s.Network, ordinal)),
		urgent: s.Common.Resume && operation.Of(s.Common.Operation).SelectsPods &&
			c != nil && plan.PendingHaltHeight(s.Network, c, s.Wanted).Urgent(),
	}
}

// awaitsPod reports whether a stalled transition may get a new pod. A handover or a resync may have stopped it on purpose.
func awaitsPod(t *v1alpha1.Transition) bool {
	return t.Stalled != "" && transition.Of(t).OnlyNeedsPod && !transition.Of(t).AtHalt
}

func producesBlocks(c *census.Census) bool { return c != nil && !c.Halted() }

func (s situation) stalled() bool { return s.Stalled != "" }

// rule is how one operation treats pending transitions.
type rule struct {
	// takesOver reports whether the operation's own steps continue a transition. The run first tries
	// to finish every other transition.
	takesOver func(situation) bool
	// blockedBy reports whether a transition that remains after that attempt refuses the operation.
	// It applies to the transitions of desired validators, in a run that is not resumed.
	blockedBy func(situation) bool
	// neverBlocked also lets a resumed run pass every transition.
	neverBlocked bool
	// retriesFirst ends the run if the attempt fails for a transient cause on a running chain.
	retriesFirst bool
	// endsHalt skips the attempt on a halted chain for a transition that only waits for blocks.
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
		if s.named { // the restart supersedes the transition, but would leave a resync's request behind
			return transition.Of(s.Transition).ReplacesData && !s.stalled()
		}
		// A stalled transition must not block the roll that repairs another validator, or two stalled validators would block
		// each other. It also must not block a named roll during a halt, when its own repair cannot be verified.
		if (s.namesRepair || s.anyNamed && s.halted) && s.stalled() {
			return false
		}
		return s.anyNamed || transition.Of(s.Transition).Finisher != operation.Roll
	}},
	// Nothing blocks an upgrade, because the chain halts for it in any case. The upgrade holds the lock until its
	// height, which delays any repair, so it first retries a repair that may still succeed.
	operation.Upgrade: {
		takesOver: func(s situation) bool { return s.Kind == v1alpha1.TransitionUpgrade },
		blockedBy: none, neverBlocked: true, retriesFirst: true,
	},
	operation.Resync: {
		// Damaged data may be why the transition is pending.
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

// ruleOf returns the strictest rule for an operation without an entry.
func ruleOf(name operation.Name) rule {
	if r, ok := rules[name]; ok {
		return r
	}
	return rule{takesOver: none, blockedBy: all}
}

// blocks reports whether a transition that could not be finished refuses the run.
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
func (r rule) postpones(c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	needsBlocks := t.AwaitsRelease() || transition.Plain(t)
	if !r.endsHalt || !needsBlocks {
		return false
	}
	return c != nil && c.Halted() && !gate.Untouched(c.Units.Each[ordinal], t)
}

func none(situation) bool { return false }

func all(situation) bool { return true }

// repeated matches a transition of a kind whose command a user runs again for the same validator.
func repeated(kind v1alpha1.TransitionKind) func(situation) bool {
	return func(s situation) bool { return s.Kind == kind && s.named && !s.resumed }
}

// blocksNewPods reports whether a transition blocks a scale-up. It never does on a halted chain, where the scale-up
// restores missing pods.
func blocksNewPods(s situation) bool {
	return s.running && !s.stopped && (s.stalled() || !transition.Of(s.Transition).Trial)
}
