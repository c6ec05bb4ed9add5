package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file waits for the next action of an upgrade: the nodes halt, their pods are replaced, and the validators
// sign above the height. A node is proven once it signs, or has synced, with the new binary. Until then the status
// has a transition for it. A follower is a node without a validator, such as a sentry.

// action is what a deployment does next. All node lists hold ordinals.
type action struct {
	units    *workload.Units
	halted   roster.Ordinals // nodes whose pods get the new binary
	early    roster.Ordinals // nodes that got the new binary below the height, and get the previous one again
	passed   roster.Ordinals // nodes that are above the height
	release  roster.Ordinals // nodes that cannot sync until their key handover continues
	returned bool            // an unreachable cluster responds again
	moved    bool            // the chain has moved the upgrade's height, which changes the timeout

	done     bool
	signing  int             // the number of validators that sign with the new binary
	unproven roster.Ordinals // nodes that are not proven when the upgrade is done
	stuck    roster.Ordinals // unproven nodes that have the new binary, but stay at the height
	missed   []string        // what each unproven, required node is waiting for
}

// haltGracePeriod is how long to wait for the other nodes after the first has halted. The block at the height reaches all
// nodes almost simultaneously.
const haltGracePeriod = 5 * time.Second

// waiter holds the state of a deployment's wait for its next action.
type waiter struct {
	*deployment
	next                  action
	counted               action         // the result of the last poll that could count signatures
	withheld              map[int]string // why a halted node keeps its pod, by ordinal
	stopped               bool           // the network's nodes get no blocks
	confirmed             bool           // the chain has applied or skipped the upgrade
	first                 time.Time      // when a halted node was first seen
	stragglersSince       time.Time      // since when the run waits only for nodes that are behind or failing
	stragglersSinceHeight int64          // the height at stragglersSince

	unbonded    roster.Ordinals // nodes outside the consensus set, whose slow start is no reason to keep the lock
	effects     *gate.Effects   // the changes to make after the current poll
	haltedSince time.Time       // since when the chain is halted although no node is starting
	diagnosis   string          // the last diagnosis of that halt

	keyless map[types.UID]bool // the cached results of waitsForNoSigner
}

func (d *deployment) await(ctx context.Context) (action, error) {
	w := &waiter{deployment: d, withheld: map[int]string{}, keyless: map[types.UID]bool{}}
	what, limit := "upgraded validators to sign", step.Limit{Blocks: int64(3 * d.proof.Blocks), Floor: max(0, time.Until(d.deadline))}
	if !d.started {
		f, err := Observe(ctx, d.s)
		if err != nil && !fault.Is(err, fault.Transient) {
			return action{}, err
		}
		if f != nil {
			d.head = max(d.head, f.Head)
		}
		what, limit = "the upgrade height", step.Limit{
			Blocks: max(0, d.record.Height-d.head) + census.Window, Floor: d.gate.Patience.ReadyTimeout,
		}
	}
	err := d.gate.Await(ctx, what, limit, d.gate.Patience.ReadyPoll,
		func(ctx context.Context, pulse *step.Pulse, then *gate.Effects) (step.Outcome, error) {
			w.effects = then
			return w.poll(ctx, pulse)
		})
	// After a timeout, end with the validators that sign. If their transitions were stalled instead, reconcile would
	// find that they can continue, and repeat this wait.
	if step.Expired(err, what) && ctx.Err() == nil && w.othersSign() {
		w.counted.done = true
		return w.counted, nil
	}
	return w.next, err
}

func (w *waiter) poll(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
	changed, err := w.followEntry(ctx)
	if err != nil {
		return step.Outcome{}, err
	}
	f, err := observeReachable(ctx, w.s)
	if err != nil {
		return step.Outcome{}, err
	}
	if f.Units.Unobserved() {
		return step.Waiting("the StatefulSet controller"), nil
	}
	w.reachable = slices.DeleteFunc(w.reachable, f.onOtherChain) // remove them permanently, because a later query may fail
	w.effects.HeldBack, w.scope = f.Units, f.included(w.reachable, w.record.Image)
	returned, _ := deferred(w.record, f.Units)
	w.next, w.unknown = action{units: f.Units, returned: len(returned) > 0}, f.Units.Unknown()
	w.stopped = pulse.HaltSuspected() || f.Head == 0 || f.Outside
	w.following = slices.DeleteFunc(slices.Clone(w.scope), func(o int) bool {
		following := f.Nodes[o].Height > w.record.Height && workload.Ready(f.Units.Each[o].Pod) && !w.stopped
		return !following || control.Disabled("upgrade-keeps-running-pods")
	})
	if !w.started {
		return w.pollBeforeStart(ctx, f)
	}
	return w.pollAfterStart(ctx, f, changed)
}

// pollAfterStart finds more pods to replace, and otherwise checks the signatures. changed is true if the user has
// changed the upgrade's image.
func (w *waiter) pollAfterStart(ctx context.Context, f *Facts, changed bool) (_ step.Outcome, err error) {
	if err := w.gate.Baselines.CompareData(ctx, f.Units, f.Nodes, transitions(w.s.Network)); err != nil {
		return w.failOn(err)
	}
	if later := f.Planned; w.haltedForNext(f) {
		w.head = later.Height
		return step.Failed(fault.New(fault.TimedOut, "the chain has halted again, for upgrade %q", later.Name)), nil
	}
	w.noteAddedFollowers(ctx, f)
	behind := w.classifyNodes(ctx, f)
	hasPodsToReplace := len(w.next.halted)+len(w.next.early) > 0
	if hasPodsToReplace || changed ||
		w.next.returned || w.reverted(f.Units) {
		return step.Done(), nil
	}
	starting := transitions(w.s.Network).Without(w.unbonded)
	if w.proof.Advances(starting) { // the next sign of progress may be minutes away
		w.deadline = time.Now().Add(w.gate.StartLimit())
	}
	advances := w.starts.Progress(f.Units, f.Nodes, starting) || w.gate.Reconnecting()
	if extended := time.Now().Add(time.Minute); advances && extended.After(w.deadline) {
		w.deadline = extended
	}
	proof, err := w.prove(ctx, f, behind)
	return proof.WithProgress(advances), err
}

// haltedForNext reports whether the chain has reached a later upgrade, which needs the lock.
func (w *waiter) haltedForNext(f *Facts) bool {
	return f.Planned.Height > w.record.Height+census.Window && (f.Head == 0 || f.Head >= f.Planned.Height)
}

// pollBeforeStart waits until nodes have halted, or the chain has applied the upgrade.
func (w *waiter) pollBeforeStart(ctx context.Context, f *Facts) (_ step.Outcome, err error) {
	w.gate.Baselines.Anchor(ctx, f.Witness, f.Head)
	applied, err := w.followPlan(ctx, f)
	if err != nil || w.next.moved {
		return step.Done(), err
	}
	behind := w.classifyNodes(ctx, f)
	switch {
	// The chain has applied the upgrade, but this network's nodes are still below the height. Do not write the image
	// yet: they would not survive a restart with it.
	case applied && f.Outside &&
		len(w.next.halted)+len(w.next.passed) == 0 && !control.Disabled("upgrade-own-evidence"):
		w.overtaken = behind
		return step.Waiting(fault.Several(w.describe(f, behind)) + "; the chain has applied the upgrade"), nil
	case applied:
		return step.Done(), nil
	case len(w.next.halted)+len(w.next.early) == 0:
		w.warnOfObstacles(ctx, f)
		return w.beforeStart(ctx, f, behind), w.pullImage(ctx, f)
	}
	behind = slices.DeleteFunc(behind, func(o int) bool { return roster.IsFollower(o) && f.Nodes[o].Height != w.record.Height-1 })
	w.first = cmp.Or(w.first, time.Now())
	if len(behind) > 0 && time.Since(w.first) <= haltGracePeriod {
		return step.Waiting(fault.Several(w.describe(f, behind))), nil
	}
	err = f.RefuseSplit(ctx, w.upgrade())
	return step.Done(), err
}

// pullImage pulls the image while the chain still runs, for at most half of the time that is left.
// The upgrade continues after a failure: the registry may recover, or a user may correct the entry.
func (w *waiter) pullImage(ctx context.Context, f *Facts) error {
	alreadyPulled := w.pulled != nil && *w.pulled == w.record.Image
	if alreadyPulled || f.Head == 0 || f.Head >= w.record.Height {
		return nil
	}
	w.pulled = new(w.record.Image)
	away := Away(w.record.Height, f.Head, chain.Interval(ctx, w.s.Adapter, f.Witness, f.Head))
	err := imagepull.BeforeHalt(ctx, w.s, f.Units, w.scope, w.record.Image, away/2)
	if fault.Is(err, fault.Config) {
		w.s.Event(ctx, network.Warning, v1alpha1.ConditionUpgradeUnprepared, Describe(w.record.Name, w.record.Height)+": "+step.Line(err))
		return nil
	}
	return err
}

// joinNotes joins the notes that are not empty.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

// followEntry reads the image in spec.upgrades again, because a user may correct it while the run holds the lock.
func (w *waiter) followEntry(ctx context.Context) (changed bool, err error) {
	n, err := w.s.Store.Get(ctx)
	if err != nil {
		return false, err
	}
	w.s.Network.Spec.Upgrades, w.s.Network.Annotations = n.Spec.Upgrades, n.Annotations
	entry := network.UpgradeEntry(n, w.record.Name)
	switch {
	case entry == nil && !w.started && w.s.Common.Resume:
		return false, fault.New(fault.Config, "upgrade %q was removed from spec.upgrades; no pod was replaced", w.record.Name)
	case entry == nil || entry.Image == w.record.Image:
		return false, nil
	case w.record.Applied && len(transitions(w.s.Network)) == 0: // a later image is deployed by a roll
		return false, nil
	}
	w.record.Image, w.retry = entry.Image, w.started
	// The new image may be a previous one, which is correct with --unsafe-skip-upgrades.
	w.record.PreviousImages = slices.DeleteFunc(w.record.PreviousImages, func(image string) bool {
		return image == entry.Image || entry.Image == ""
	})
	return w.started, nil
}

// followPlan compares the upgrade with the chain's x/upgrade plan. applied is true if the chain has already passed
// the upgrade, which is normal with Cosmovisor.
func (w *waiter) followPlan(ctx context.Context, f *Facts) (applied bool, err error) {
	u := w.upgrade()
	lagging := f.Head < w.head && f.Head > 0
	noResponse := f.Head == 0 && f.Planned.Height == 0
	if lagging || noResponse || control.Disabled("upgrade-evidence") {
		return false, nil // no node has newer information
	}
	w.head = max(w.head, f.Head)
	isSamePlan := sameName(f.Planned, u) && (u.Name != "" || f.Planned.Height == u.Height)
	if f.Planned.Height > 0 && isSamePlan {
		w.record.Name, w.record.Height, w.next.moved = f.Planned.Name, f.Planned.Height, f.Planned.Height != u.Height
		if !w.next.moved {
			return false, nil
		}
		w.s.Event(ctx, network.Normal, "UpgradeMoved",
			fmt.Sprintf("the chain has moved upgrade %q from height %d to %d", u.Name, u.Height, f.Planned.Height))
		if Away(f.Planned.Height, f.Head, chain.Interval(ctx, w.s.Adapter, f.Witness, f.Head)) > Near {
			return false, fault.New(fault.Refused, "upgrade %q %w to height %d", u.Name, ErrPostponed, f.Planned.Height)
		}
		return false, nil
	}
	at, err := f.AppliedAt(ctx, u)
	if err != nil || at > 0 {
		w.record.Height = cmp.Or(at, u.Height)
		return at > 0, err
	}
	return false, Cancelled(ctx, w.s, u.Name, f.Planned)
}

// Cancelled returns the error for an upgrade that the chain has cancelled, or replaced with another. If a user has
// started the run, it also removes the entry from spec.upgrades, which would otherwise apply to the next plan with
// that name.
func Cancelled(ctx context.Context, s *step.Session, name string, planned chain.Upgrade) error {
	now := "it has no upgrade planned"
	if planned.Height > 0 {
		now = fmt.Sprintf("it plans upgrade %q at height %d instead", planned.Name, planned.Height)
	}
	cancelled := fault.New(fault.Config, "the chain has cancelled upgrade %q: %s; no pod was replaced", name, now)
	if !s.Common.Resume && s.Store.RemoveUpgradeEntry(ctx, name) == nil {
		return cancelled.Hint("its entry was removed from spec.upgrades; for another plan, run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return cancelled.Hint("%s, or it applies to the next plan with that name: %s",
		remedy.RemoveUpgrade.As("remove the entry from spec.upgrades"), edit.Network(s.Network))
}

// classifyNodes adds the pods to replace to the next action. It returns the nodes that need the new binary, but have not
// halted for it or must keep their pod.
func (w *waiter) classifyNodes(ctx context.Context, f *Facts) (behind roster.Ordinals) {
	for _, o := range w.scope {
		unit := f.Units.Each[o]
		podGone := unit.Pod == nil || unit.Pod.DeletionTimestamp != nil
		if f.Nodes[o].Height > w.record.Height {
			w.next.passed = append(w.next.passed, o)
		}
		switch {
		case !unit.Asked:
		case unit.Unknown != nil,
			podGone && !w.started,
			!podGone && w.belowHeight(ctx, f, o) && !w.needsPrevious(ctx, f, o):
			behind = append(behind, o)
		case podGone:
		case w.retries(ctx, f, o):
			w.next.halted = append(w.next.halted, o)
		case (w.needsNewBinary(o, unit) || w.needsPrevious(ctx, f, o)) && w.withhold(ctx, f, o):
			behind = append(behind, o)
		case w.needsPrevious(ctx, f, o):
			w.next.early = append(w.next.early, o)
		case w.needsNewBinary(o, unit):
			w.next.halted = append(w.next.halted, o)
		}
	}
	return behind
}

// withhold reports whether a halted node must keep its pod, and records the reason.
func (w *waiter) withhold(ctx context.Context, f *Facts, ordinal int) bool {
	delete(w.withheld, ordinal)
	err := refuseStart(ctx, w.s, ordinal)
	if last := w.refused[ordinal]; time.Since(last.at) < warnEvery && !fault.Is(last.cause, fault.Transient) {
		err = last.cause
	}
	if err == nil && w.needsNewBinary(ordinal, f.Units.Each[ordinal]) {
		err = refuseHalted(ctx, w.s, f.Units, ordinal, w.record.Image)
	}
	if err != nil {
		w.withheld[ordinal] = "to pass the restart checks: " + step.Quote(ctx, err)
	}
	return w.withheld[ordinal] != ""
}

// needsPrevious reports whether a pod has got a new binary below the height, and may get the previous one again.
func (w *waiter) needsPrevious(ctx context.Context, f *Facts, ordinal int) bool {
	return !w.pending(ordinal) && f.mayDowngrade(w.record, ordinal, w.stopped) && f.early(ctx, ordinal, w.upgrade())
}

// belowHeight reports whether a validator needs the new binary, and has not halted for it.
func (w *waiter) belowHeight(ctx context.Context, f *Facts, ordinal int) bool {
	unit := f.Units.Each[ordinal]
	return w.needsNewBinary(ordinal, unit) && !w.awaitsProof(ordinal, unit) && !f.halted(ctx, ordinal, w.upgrade())
}

// retries reports whether an upgraded pod that cannot sign is replaced again. That happens when a user has repeated
// the command, because the cause may be fixed. Without a new pod, the kubelet would back off for minutes, and the
// node would never reload its key.
func (w *waiter) retries(ctx context.Context, f *Facts, ordinal int) bool {
	unit := f.Units.Each[ordinal]
	upgraded := w.retry && w.pending(ordinal) && w.onTarget(unit)
	fails := upgraded && (workload.CrashLooping(unit.Pod) || w.lacksRestoredKey(ctx, f, ordinal))
	return fails && !f.early(ctx, ordinal, w.upgrade())
}

// lacksRestoredKey reports whether a node has started without the staked key, which its Secret has again.
func (w *waiter) lacksRestoredKey(ctx context.Context, f *Facts, ordinal int) bool {
	e := network.Entry(w.s.Network, ordinal)
	if e == nil || e.RemoteSigner || !chain.Status(e.State).Staked() {
		return false
	}
	node, responds := f.Nodes[ordinal]
	if responds && node.Runs(e.Address) {
		return false
	}
	if !responds && gate.KeyReport(ctx, w.s, f.Units.Each[ordinal].Pod) != gate.NoKey {
		return false
	}
	address, remote, err := admission.SecretKey(ctx, w.s, ordinal)
	return err == nil && !remote && address == e.Address
}

func (w *waiter) describe(f *Facts, behind roster.Ordinals) (all []string) {
	for _, o := range behind {
		what := fmt.Sprintf("to stop at height %d", w.record.Height)
		if _, responds := f.Nodes[o]; !responds {
			what += " (its node does not respond)"
		}
		what = cmp.Or(w.withheld[o], what)
		if unit := f.Units.Each[o]; unit.Unknown != nil {
			what = "to be upgraded, but " + unit.Lacks
		}
		all = append(all, f.Units.Order.Title(o)+" "+what)
	}
	return all
}

// beforeStart returns the outcome of a poll in which no halted node has a pod to replace.
func (w *waiter) beforeStart(ctx context.Context, f *Facts, behind roster.Ordinals) step.Outcome {
	if len(roster.WithoutFollowers(behind)) > 0 {
		return step.Waiting(fault.Several(w.describe(f, behind)))
	}
	for _, o := range roster.WithoutFollowers(w.scope) {
		if unit := f.Units.Each[o]; unit.Pod != nil && !unit.MaySwitch() && f.halted(ctx, o, w.upgrade()) {
			return step.Failed(fault.New(fault.Config, "the chain has halted for upgrade %q, but %w", w.record.Name, nothingStaged(f.Units, o)).
				Hint("run: %s", remedy.UpgradeTo("IMAGE")))
		}
	}
	return step.Waitingf("the validators to pass height %d by themselves%s", w.record.Height, hiddenCosmovisor(w.s, f.Units))
}

// reverted reports whether a recreated pod would get the previous binary, and the run can correct the template.
func (w *waiter) reverted(u *workload.Units) bool {
	return !control.Disabled("upgrade-reverted") && slices.ContainsFunc(w.scope, func(o int) bool {
		unit := u.Each[o]
		// A GitOps tool that reverts each write usually does so while the deleted pods are terminating.
		podGone := unit.Pod == nil || unit.Pod.DeletionTimestamp != nil
		awaitsPod := w.pending(o) && unit.Asked && podGone
		upgraded := awaitsPod || unit.Pod != nil && !w.needsNewBinary(o, unit)
		return upgraded && canFixTemplate(w.s.Network, w.record, unit) && rollout.NextPredates(w.s.Network, unit) != nil
	})
}
