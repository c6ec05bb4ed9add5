package recovery

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file restarts the nodes of a halted chain. Each restart is recorded in the status as a transition, and is
// proven by the validator's signatures on new blocks. A transition that cannot continue without a user is marked as
// stalled.

// planTransitions returns the transitions that restart a chain which is halted at a height. It refuses a
// recovery whose revision or keys are not the intended ones.
func planTransitions(
	ctx context.Context, s *step.Session, u *workload.Units, height int64, image string,
) (map[int]*v1alpha1.Transition, error) {
	ordinals := recovered(ctx, s, u)
	if err := plan.RefuseRecovery(s.Network, u, ordinals, image); err != nil {
		return nil, err
	}
	batch := map[int]*v1alpha1.Transition{}
	followers, _ := recoveredFollowers(ctx, s, u, image)
	for _, o := range ordinals.And(followers) {
		t := gate.Supersede(s.Network, u, o, v1alpha1.TransitionRecover, height)
		t.Image = image
		if err := admission.IntendRecordedKey(ctx, s, u, o, t); err != nil {
			return nil, err
		}
		batch[o] = t
	}
	return batch, nil
}

// recovered returns plan.Recovered, except for the validators whose next pod could not start and that the chain may
// not need. These are leaving validators whose keys were destroyed, and jailed validators whose private key was
// removed.
func recovered(ctx context.Context, s *step.Session, u *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(plan.Recovered(s.Network, u, s.Wanted), func(o int) bool {
		e := network.Entry(s.Network, o)
		leaving := !s.WantedNodes().Has(o) && chain.Status(e.State).Staked()
		jailed := chain.Status(e.State) == chain.Jailed && !plan.InSet(*e) && !e.RemoteSigner
		if !leaving && !jailed {
			return false
		}
		_, remote, err := admission.SecretKey(ctx, s, o)
		keysDestroyed := leaving && fault.Is(err, fault.Config)
		onlyPublicKey := jailed && err == nil && remote
		keyless := keysDestroyed || onlyPublicKey
		if keyless {
			s.Log.Warn(s.Order.Name(o) + " is not restarted, because its Secret has no private key")
		}
		return keyless
	})
}

// begin records the transitions of a chain whose halt has just been proven, replaces their pods
// together, and waits until the validators sign new blocks. Nothing is rolled back.
func (r *recovery) begin(ctx context.Context, u *workload.Units, batch map[int]*v1alpha1.Transition) error {
	ordinals := roster.Ordinals(slices.Sorted(maps.Keys(batch)))
	if height := batch[ordinals[0]].Height; r.anyNodeAbove(ctx, ordinals, height) {
		return fault.New(fault.Refused, "%w any more: it has passed height %d", errNotHalted, height).
			Hint("to restart the validators of a running chain, run: %s", remedy.Roll())
	}
	r.takeBaselines(ctx, u, batch)
	if err := r.Begin(ctx, batch); err != nil {
		return err
	}
	return r.restart(ctx, ordinals, true)
}

// takeBaselines records each node's height and a block hash before the restart, so that a loss of chain data can be
// detected afterwards. For a validator whose node is down, the baseline only states that it had data.
func (r *recovery) takeBaselines(ctx context.Context, u *workload.Units, batch map[int]*v1alpha1.Transition) {
	nodes := r.NodesOf(ctx, nil, slices.Sorted(maps.Keys(batch)))
	for _, o := range slices.Sorted(maps.Keys(nodes)) {
		r.Baselines.Anchor(ctx, census.Endpoint(r.s.Network, o), nodes[o].Height)
	}
	for o, t := range batch {
		status, responds := nodes[o]
		// rollcall-node may refuse to start on a volume that was empty already.
		if !responds && r.inSet(o) && !nodepod.Runs(workload.NodeContainer(u.Each[o].Pod)) {
			status.Height = 1
		}
		r.Baselines.Take(o, t, u.Each[o].Pod, status.Height)
	}
}

// stallOnDataLoss stalls a recovery whose nodes differ from their baselines, and returns any other error as it is.
func (r *recovery) stallOnDataLoss(ctx context.Context, batch roster.Ordinals, cause error) error {
	if advice := r.Baselines.Remedy(cause); !advice.Empty() {
		return r.Stall(ctx, batch, fault.New(fault.TimedOut, "the recovery has stopped").Wrap(cause).Hint("%s", advice))
	}
	if fault.Is(cause, fault.Refused) {
		return r.Stall(ctx, batch, cause)
	}
	return cause
}

// Finish continues the recovery of an earlier run.
func Finish(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	if err := (&recovery{g, s}).resume(ctx, batch, u); err != nil || len(network.InTransition(s.Network)) > 0 {
		return err
	}
	return upgrade.BypassHub(ctx, s, g)
}

// resume proves the halt again before it replaces a pod, because the earlier run's proof is out of date.
func (r *recovery) resume(ctx context.Context, batch roster.Ordinals, u *workload.Units) error {
	unfinished := func(o int) bool { return !u.Each[o].Asked || gate.Due(u.Each[o], r.Pending(o)) }
	if r.prepared(batch) && !slices.ContainsFunc(batch, unfinished) {
		// No node has reported the height of the halt. Without one, no later block would end the recovery.
		if c := r.Last; c != nil && r.Pending(batch[0]).Height == 0 {
			if err := r.Edit(ctx, batch, func(t *v1alpha1.Transition) { t.Height = c.Height }); err != nil {
				return err
			}
		}
		return r.proveOrStall(ctx, batch)
	}
	height, err := r.proveHalt(ctx)
	if errors.Is(err, errNotHalted) {
		return r.restart(ctx, batch, false)
	}
	if err == nil {
		err = r.Edit(ctx, batch, func(t *v1alpha1.Transition) { t.Height = max(t.Height, height) })
	}
	if err != nil {
		return err
	}
	return r.restart(ctx, batch, true)
}

// prepared reports whether the recovery has already written its pod templates.
func (r *recovery) prepared(batch roster.Ordinals) bool {
	return slices.ContainsFunc(batch, func(o int) bool { return r.Pending(o).ToRevision != "" })
}

// restart replaces the pods of the batch, and waits for the validators to sign. halted is true if the halt has just
// been proven.
func (r *recovery) restart(ctx context.Context, batch roster.Ordinals, halted bool) (err error) {
	if halted {
		if err := r.prepare(ctx, batch); err != nil {
			return err
		}
	}
	u, err := r.Pause(ctx)
	if err != nil {
		return err
	}
	halted = halted && !r.anyNodeAbove(ctx, batch, r.Pending(batch[0]).Height)
	if !halted {
		batch, err = r.skipRunningValidators(ctx, batch)
		if err != nil || len(batch) == 0 {
			return err
		}
	}
	r.s.Log.Info("restarting " + r.Names(batch))
	// If a pod was scaled away meanwhile, Kubernetes stops it, and startMissing starts it again.
	stop := slices.DeleteFunc(slices.Clone(batch), func(o int) bool { return !u.Each[o].Asked })
	request := gate.Request{Purpose: admission.Recovery, Nodes: stop, Units: u, Decided: time.Now()}
	if halted {
		height := r.Pending(batch[0]).Height
		request.Resumed = func(ctx context.Context) bool { return r.anyNodeAbove(ctx, stop, height) }
	}
	// After a delay or a new block, the next attempt proves the halt again.
	refusal := r.Stop(ctx, request)
	if refusal != nil {
		refused := gate.RefusalsIn(refusal).Nodes()
		if len(refused) == 0 || fault.Is(refusal, fault.Transient) {
			return r.stallOnDataLoss(ctx, batch, refusal)
		}
		// A run of any operation may finish this recovery, so the hint must name recover explicitly.
		again := remedy.RecoverWith(r.Pending(refused[0]).Image)
		refusal = r.Stall(ctx, refused, fault.MapHints(refusal, func(hint remedy.Advice) remedy.Advice { return hint.Repeating(again) }))
		batch = batch.Without(refused)
		if plan.HoldAThird(r.s.Network, refused, r.s.Wanted) { // the others have no quorum, so they cannot be proven
			return r.Stall(ctx, batch, refusal)
		}
	}
	if halted { // missing pods start last, so that they cannot resume the chain before the other pods are stopped
		if _, err := r.startMissing(ctx); err != nil {
			return err
		}
	}
	return cmp.Or(r.proveOrStall(ctx, batch), refusal)
}

// prepare writes the pod templates, prevents the StatefulSets from recreating pods with the previous revision, and
// records the revision that each pod must get.
func (r *recovery) prepare(ctx context.Context, batch roster.Ordinals) error {
	u, err := r.Pause(ctx)
	if err != nil {
		return err
	}
	t := r.Pending(batch[0])
	// A pod template may have been edited since the plan of an earlier run.
	if err := plan.RefuseRecovery(r.s.Network, u, batch, t.Image); err != nil && r.Inherited {
		return r.Stall(ctx, batch, err)
	}
	d := rollout.Deployment{Image: t.Image, Halted: batch}
	if d.Bases, err = upgrade.Bases(ctx, r.s, u, batch, t.Image, upgrade.AtHalt); err != nil {
		return err
	}
	// A later scale-up needs the image too.
	d.Nodes = batch.And(slices.DeleteFunc(slices.Sorted(maps.Keys(u.Each)), func(o int) bool {
		return u.Each[o].Asked || roster.IsFollower(o)
	}))
	// Any other halt height belongs to an upgrade that was cancelled too late for a rolling restart, so it is removed.
	d.SpentHeights = slices.DeleteFunc(r.Facts(u).HaltHeights(), func(h int64) bool {
		return h == plan.NextHaltHeight(r.s.Network, t.Height)
	})
	plans := r.Facts(u).Deploy(d)
	if err := r.Apply(ctx, plans); err != nil {
		return err
	}
	gate.ReportReverted(ctx, r.s, u, plans)
	if u, err = r.Units(ctx); err != nil {
		return err
	}
	return r.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, o := range batch {
			t, unit := network.Transition(n, o), u.Each[o]
			t.ToRevision = unit.Template
			if unit.Old { // the pod may have been recreated with the previous revision since the plan
				t.Pod = string(unit.Pod.UID)
			}
			network.SetTransition(n, o, t)
		}
	})
}

// skipRunningValidators handles a chain that has resumed during the recovery. It ends the recovery of the validators that the
// chain may now depend on, and of those without a pod, which only a scale-up may now start. It returns the others.
func (r *recovery) skipRunningValidators(ctx context.Context, batch roster.Ordinals) (rest roster.Ordinals, err error) {
	u, err := r.Units(ctx)
	if err != nil {
		return nil, err
	}
	c, err := r.Census(ctx, batch...)
	if err != nil {
		return nil, err
	}
	prepared := r.prepared(batch)
	rest = slices.DeleteFunc(slices.Clone(batch), func(o int) bool {
		unit, t := u.Each[o], r.Pending(o)
		if !prepared || !unit.Asked {
			return true
		}
		return gate.Due(unit, t) && mayVote(c, o, unit, t.Height)
	})
	spared := batch.Without(rest)
	if len(spared) == 0 {
		return rest, nil
	}
	r.s.Event(ctx, network.Warning, "RecoveryIncomplete",
		remedy.New("the chain resumed before the recovery restarted %s; deploy a pending pod template with: %s",
			r.Names(spared), remedy.Roll()).String())
	return rest, r.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, o := range spared {
			network.SetTransition(n, o, nil)
		}
	})
}

// mayVote reports whether a validator may be voting on a chain that has resumed after a height. A node that has
// failed at that height can stay ready. Its readiness therefore counts only until the chain is two blocks further.
func mayVote(c *census.Census, ordinal int, unit workload.Unit, height int64) bool {
	v := c.Get(ordinal)
	if v == nil || v.Node == nil {
		return workload.Ready(unit.Pod)
	}
	return v.Node.Height > height || workload.Ready(unit.Pod) && c.Height < height+2
}

// proveGroup waits for the restarted validators' signatures, and stalls the transitions of those that do not sign.
func (r *recovery) proveGroup(ctx context.Context, batch roster.Ordinals) error {
	height := r.Pending(batch[0]).Height
	proven, unproven, cause := r.Prove(ctx, batch, restart.ProofOptions{Abort: r.abortProof(height)})
	if ctx.Err() != nil || cause != nil && !fault.Is(cause, fault.TimedOut) {
		return cause // the next run continues
	}
	if len(proven) > 0 {
		if err := r.Complete(ctx, proven, cause == nil); err != nil {
			return err
		}
	}
	// A higher block alone does not show that the chain has resumed: nodes may execute the block at which they
	// failed, and still lack a quorum for the next.
	chainResumed := func() bool {
		if slices.ContainsFunc(proven, r.inSet) {
			return true
		}
		canCompare := height > 0 || roster.IsFollower(unproven[0])
		return canCompare && !errors.Is(cause, restart.ErrInconclusive) && r.anyNodeAbove(ctx, batch.And(r.s.Wanted), height)
	}
	switch {
	case len(unproven) == 0, !r.Baselines.Remedy(cause).Empty():
		return r.stallOnDataLoss(ctx, unproven, cause)
	case chainResumed():
		// The remaining transitions become ordinary restarts, which plan.Unblocked resumes only once the node works.
		if err := r.Edit(ctx, unproven, func(t *v1alpha1.Transition) { transition.Become(t, v1alpha1.TransitionRestart) }); err != nil {
			return err
		}
		return r.Stall(ctx, unproven, fault.New(fault.TimedOut, "the chain has resumed, but %s %s",
			r.Names(unproven), r.Symptom(unproven, cause)).Wrap(cause).
			Hint("%s", r.stragglerHint(unproven[0])))
	}
	stalled := fault.New(fault.TimedOut, "the chain did not resume, and nothing was rolled back").Wrap(cause).
		Hint("find the cause with: %s", remedy.Doctor())
	if d, err := r.s.Diagnose(ctx); err == nil && d.Cause != census.CauseUnknown {
		stalled = fault.New(fault.TimedOut, "the chain did not resume, and nothing was rolled back").
			Because("%s", d.Message).Hint("%s", d.Next())
	}
	if t := r.Pending(unproven[0]); t.Image == "" && t.FromRevision != "" && t.FromRevision != t.ToRevision {
		stalled = stalled.Hint("the recovery has deployed a changed pod template; if that is the cause, %s and %s; otherwise %s",
			remedy.FixTemplate.As("fix or revert it"), remedy.CommandAgain, stalled.Advice)
	}
	// The new pods start when their Kubernetes node returns, and reconcile may have to reconnect them then.
	if errors.Is(cause, restart.ErrLostNode) {
		return stalled
	}
	return r.Stall(ctx, unproven, stalled)
}

// inSet reports whether a validator is in the consensus set, so that its proof shows new blocks. A validator whose
// key has moved away is proven without new blocks.
func (r *recovery) inSet(ordinal int) bool {
	e := network.Entry(r.s.Network, ordinal)
	return e != nil && plan.InSet(*e)
}

// abortProof returns a function that ends the wait for signatures if the pods keep failing. A halted chain alone
// does not end the wait, because the nodes may need a long time to replay their last block.
func (r *recovery) abortProof(height int64) func(context.Context, restart.Poll) error {
	var failingSince time.Time
	alreadyResumed := r.Inherited && height > 0 &&
		r.Last != nil && r.Last.Height > height+1
	return func(ctx context.Context, p restart.Poll) error {
		switch {
		case (alreadyResumed || p.Pulse.Blocks() > 0) && r.UpgradeWaits(ctx, p.Pulse):
			return fault.New(fault.TimedOut, "the chain has halted again, and an upgrade is pending")
		case p.Trouble == "" || p.Busy, !p.Blind && (p.Starting || r.awaitsRetry()):
			failingSince = time.Time{}
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) > r.Patience.TroubleAfter:
			return fault.New(fault.TimedOut, "%s", p.Trouble)
		}
		return nil
	}
}

// awaitsRetry reports whether every failing pod of the recovery has exited for a transient cause. rollcall-node does
// not start a node with a new key while its peers are down, and the kubelet's back-off may last longer than their
// startup.
func (r *recovery) awaitsRetry() bool {
	return r.Last != nil && !slices.ContainsFunc(network.InTransition(r.s.Network), func(o int) bool {
		pod := r.Last.Units.Each[o].Pod
		exit := workload.LastExit(pod)
		return !workload.Ready(pod) && (exit == nil || fault.Code(exit.ExitCode) != fault.Transient)
	})
}

// stragglerHint returns the advice for a node that does not work although the chain has resumed.
func (r *recovery) stragglerHint(ordinal int) remedy.Advice {
	name := r.s.Order.Name(ordinal)
	if r.Last != nil {
		if image := workload.FailedPull(r.Last.Units.Each[ordinal].Pod); image != "" {
			return remedy.New("%s; then run: %s", workload.PullRemedy(image), remedy.Roll(name))
		}
	}
	return remedy.New("%s and run %s, or replace its data: %s", remedy.FixNode.As("fix the pod"), remedy.Roll(name), remedy.Resync(name))
}
