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

// situation is a validator's pending transition, as one run finds it.
type situation struct {
	*v1alpha1.Transition
	desired  bool // the validator is to be a member after the run
	named    bool // the run names the validator
	anyNamed bool // the run names validators
	remedy   bool // the run names a follower, or a validator with a transition of its own
	resumed  bool // the run only finishes earlier work
	running  bool // a census shows that the chain is not halted
	halted   bool // a census shows that it is
	stopped  bool // the transition has stalled, and only a scale-up gives the validator a pod again
	resynced bool // an earlier attempt of the run has replaced the chain data
	rekeyed  bool // the transition has changed the key, and lacks only its proof
	follower bool // the node is a follower
	urgent   bool // the run changes a halt height that cannot wait
}

// situationOf requires a pending transition. c is nil when no census was taken.
func situationOf(s *step.Session, c *census.Census, ordinal int) situation {
	return situation{
		Transition: network.Transition(s.Network, ordinal),
		desired:    s.WantedNodes().Has(ordinal),
		named:      slices.Contains(s.Common.Names, s.Order.Name(ordinal)),
		follower:   roster.IsFollower(ordinal),
		anyNamed:   len(s.Common.Names) > 0,
		remedy: slices.ContainsFunc(network.InTransition(s.Network).And(s.Order.Followers()),
			func(o int) bool { return slices.Contains(s.Common.Names, s.Order.Name(o)) }),
		resumed:  s.Common.Resume,
		running:  producesBlocks(c),
		halted:   c != nil && c.Halted(),
		stopped:  c != nil && !c.Units.Each[ordinal].Asked && awaitsPod(network.Transition(s.Network, ordinal)),
		resynced: plan.Resynced(s.Network.Status.LastOperation, s.Common.RunUID),
		rekeyed:  plan.KeyChanged(network.Entry(s.Network, ordinal), network.Transition(s.Network, ordinal)),
		urgent:   s.Common.Resume && operation.Of(s.Common.Operation).SelectsPods && c != nil && plan.PendingHaltHeight(s.Network, c, s.Wanted).Urgent(),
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
	// A silent validator keeps no other validator from leaving.
	operation.ScaleDown: {takesOver: none, blockedBy: none},
	operation.Remove:    {takesOver: none, blockedBy: none},
	operation.Unjail:    {takesOver: none, blockedBy: func(s situation) bool { return s.named }},
	operation.Roll: {takesOver: none, blockedBy: func(s situation) bool {
		if s.named { // the restart supersedes the transition, but would leave a resync's request behind
			return transition.Of(s.Transition).ReplacesData && !s.stalled()
		}
		// Two stalled validators would each wait for the other's remedy, and no remedy can be proven during a halt.
		if (s.remedy || s.anyNamed && s.halted) && s.stalled() {
			return false
		}
		return s.anyNamed || transition.Of(s.Transition).Finisher != operation.Roll
	}},
	// The chain halts for an upgrade in any case. The run would then keep the lock from a
	// transition's repair until the height, so it does not skip a repair that may succeed.
	operation.Upgrade: {
		takesOver: func(s situation) bool { return s.Kind == v1alpha1.TransitionUpgrade },
		blockedBy: none, neverBlocked: true, retriesFirst: true,
	},
	operation.Resync: {
		// Damaged data may be why the transition is pending.
		takesOver: func(s situation) bool {
			return s.named && (!transition.Of(s.Transition).ChangesKey || s.rekeyed && s.stalled()) && !s.resynced
		},
		// One resync runs at a time. The gate checks that the chain can spare its validator.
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
	return s.resumed && (!s.follower || !s.stalled()) || s.desired && r.blockedBy(s)
}

// postpones reports whether a run leaves a transition to the time after the halt that it is to end.
func (r rule) postpones(c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	needsBlocks := t.AwaitsRelease() || transition.Plain(t)
	return r.endsHalt && needsBlocks && c != nil && c.Halted() && !gate.Untouched(c.Units.Each[ordinal], t)
}

func none(situation) bool { return false }

func all(situation) bool { return true }

// repeated matches a transition of a kind whose command a user runs again for the same validator.
func repeated(kind v1alpha1.TransitionKind) func(situation) bool {
	return func(s situation) bool { return s.Kind == kind && s.named && !s.resumed }
}

// blocksNewPods lets an operation pass on a halted chain, where it brings missing pods back.
func blocksNewPods(s situation) bool {
	return s.running && !s.stopped && (s.stalled() || !transition.Of(s.Transition).Trial)
}
