package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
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
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// ErrPostponed is wrapped in the error of a run that holds the lock for an upgrade which the chain has moved far
// ahead. The run then waits for the height again, without the lock.
var ErrPostponed = errors.New("was postponed")

var errReverted = errors.New("another writer keeps reverting")

// outcome is the result of a completed upgrade.
type outcome struct {
	Upgrade  chain.Upgrade
	Signing  int             // validators that sign with the new binary
	Replaced int             // the number of replaced pods
	Behind   roster.Ordinals // nodes without a stake that keep the previous binary
	Skipped  bool            // the chain has continued without applying the plan
}

// deploy waits under the lock until nodes halt for an upgrade, replaces their pods, and proves
// that they sign above its height. requested is true if a user has started the run for this upgrade.
func deploy(
	ctx context.Context, s *step.Session, g *restart.Runner, handovers Handovers, u chain.Upgrade, stragglers step.Limit, requested bool,
) (outcome, error) {
	units, err := g.Units(ctx)
	if err != nil {
		return outcome{}, err
	}
	d := &deployment{
		s: s, gate: g, handovers: handovers, stragglers: stragglers, proof: gate.NewProof(s, g.Patience),
		scope:  Scope(ctx, s, units).And(units.Unknown()),
		record: v1alpha1.UpgradeStatus{Name: u.Name, Height: u.Height}, replaced: map[int]int{}, refused: map[int]refusedStop{},
		reported: map[string]bool{}, retry: requested, deadline: time.Now().Add(g.StartLimit()),
	}
	d.reachable, d.starts = d.scope, g.NewStarts(d.proof)
	if r := network.UpgradeRecord(s.Network, u.Name); r != nil {
		d.record, d.started, d.late = *r.DeepCopy(), true, r.Applied && !requested
	}
	// If a user has repeated the command, clear the stalled marks. A stalled node would not be restarted to reconnect.
	stalled := slices.DeleteFunc(d.stallable(d.scope), func(o int) bool { return g.Pending(o).Stalled == "" })
	if d.retry && len(stalled) > 0 {
		if err := g.Edit(ctx, stalled, func(t *v1alpha1.Transition) { t.Stalled = "" }); err != nil {
			return outcome{}, err
		}
	}
	for {
		next, err := d.await(ctx)
		switch {
		case err != nil:
		case next.done:
			return d.finish(ctx, next)
		case len(next.release) > 0:
			d.released = d.released.And(next.release[:1])
			err = tolerate(ctx, s, handovers.ResumeRelease(ctx, next.release[0]), "the handover of "+s.Order.Name(next.release[0]))
		case !next.moved:
			err = d.apply(ctx, next)
		}
		if err != nil {
			return outcome{}, d.fail(ctx, err)
		}
	}
}

// deployment is the state of one run of an upgrade; it is unrelated to a Kubernetes Deployment. Each pod that it
// replaces gets a transition, a record in the status that stays until the node signs or has synced with the new
// binary.
type deployment struct {
	s          *step.Session
	gate       *restart.Runner
	handovers  Handovers
	stragglers step.Limit // how long to wait for nodes that are behind, once the others sign
	proof      *gate.Proof
	starts     *gate.Starts
	reachable  roster.Ordinals // the result of Scope
	scope      roster.Ordinals // the reachable nodes that get the current image
	reported   map[string]bool // the reverted templates for which an event was recorded

	record  v1alpha1.UpgradeStatus
	started bool // status.upgrades has the record
	late    bool // the upgrade is already applied, and only the remaining nodes need the new binary
	// retry is true until the first replacement in a run that a user has started. A pod that an earlier run has
	// replaced then gets the current template.
	retry    bool
	head     int64 // the highest block seen
	deadline time.Time
	replaced map[int]int // how often each node's pod was replaced, by ordinal
	refused  map[int]refusedStop
	// following are the validators whose ready nodes follow a running chain above the height.
	following roster.Ordinals
	halted    roster.Ordinals // nodes that this run has seen halt
	unknown   roster.Ordinals // nodes whose cluster did not respond to the last poll
	overtaken roster.Ordinals // nodes below the height, which the chain has passed without this network
	released  roster.Ordinals // nodes whose key handover this run has continued
	pulled    *string         // the image that this run has pulled in advance, if any
	warning   remedy.Advice   // the last warning of warnOfObstacles
	warnedAt  time.Time       // when warnOfObstacles last checked
	// doubleSignCheck is true once a node has failed to start because it found its own signature.
	doubleSignCheck bool
	// haltCause is the last diagnosis of the current halt; zero if there is none.
	haltCause census.Diagnosis
}

// refusedStop is the last refusal of the safety checks to replace a node's pod.
type refusedStop struct {
	cause error
	at    time.Time
}

func (d *deployment) upgrade() chain.Upgrade {
	return chain.Upgrade{Name: d.record.Name, Height: d.record.Height}
}

// pending reports whether a node has a transition of this upgrade. A transition that an earlier upgrade has left is
// no evidence that the node has halted again.
func (d *deployment) pending(ordinal int) bool {
	t := network.Transition(d.s.Network, ordinal)
	return t != nil && t.Kind == v1alpha1.TransitionUpgrade && t.Height >= d.record.Height
}

// awaitsProof reports whether a node has reached the height, and has not signed or synced with the new binary yet. A
// node with a pending key change or resync keeps that transition instead of getting one for the upgrade.
func (d *deployment) awaitsProof(ordinal int, u workload.Unit) bool {
	survivesUpgrade := transition.Of(network.Transition(d.s.Network, ordinal)).KeepsRevision()
	inProgress := d.started && !d.record.Applied
	return d.pending(ordinal) ||
		survivesUpgrade && inProgress && rollout.PodPredates(d.s.Network, u) == nil
}

// stoppedForResync reports whether an interrupted resync has scaled a validator's StatefulSet to zero.
func (d *deployment) stoppedForResync(ordinal int, u workload.Unit) bool {
	t := d.gate.Pending(ordinal)
	return transition.Of(t).ReplacesData && t.Stalled == "" && !u.Asked
}

// onTarget reports whether a pod has its workload's current template, and that template has the upgrade's image.
func (d *deployment) onTarget(u workload.Unit) bool {
	return !u.Old && (d.record.Image == "" || u.Image == d.record.Image)
}

// needsNewBinary reports whether a validator's pod lacks the new binary.
func (d *deployment) needsNewBinary(ordinal int, u workload.Unit) bool {
	image := workload.NodeContainer(u.Pod).Image
	switch {
	case u.Pod == nil:
		return false
	case slices.Contains(d.record.PreviousRevisions, u.Revision), slices.Contains(d.record.PreviousImages, image):
		return true
	case d.onTarget(u):
		return false
	case !d.started:
		return true
	case d.following.Has(ordinal): // replacing all such pods together would halt the chain again
		return false
	}
	reverted := rollout.Predates(d.s.Network, u.Template, u.Image) != nil && !control.Disabled("upgrade-keeps-running-pods")
	wrongImage := d.record.Image != "" && image != d.record.Image
	return d.awaitsProof(ordinal, u) && (d.retry && !reverted || wrongImage)
}

// notePrevious records the revisions and images that have the previous binary, and so must not run above the height.
// It skips pods with Cosmovisor, and revisions with which a node has already passed the height.
func (d *deployment) notePrevious(next action, nodes roster.Ordinals) {
	add := func(list *[]string, item string) {
		if item != "" && !slices.Contains(*list, item) {
			*list = append(*list, item)
		}
	}
	var passedRevisions []string
	for _, o := range next.passed {
		passedRevisions = append(passedRevisions, next.units.Each[o].Revision)
	}
	for _, o := range nodes {
		unit := next.units.Each[o]
		if unit.Switches || slices.Contains(passedRevisions, unit.Revision) {
			continue
		}
		target := cmp.Or(d.record.Image, unit.Image)
		for _, revision := range []string{unit.Revision, unit.Current, unit.Template, d.gate.Facts(next.units).Proven(o)} {
			if revision != unit.Template || unit.Image != target {
				add(&d.record.PreviousRevisions, revision)
			}
		}
		if unit.Image != target {
			add(&d.record.PreviousImages, unit.Image)
		}
		if image := workload.NodeContainer(unit.Pod).Image; unit.Old && image != target {
			add(&d.record.PreviousImages, image)
		}
	}
}

// begin records the upgrade and the transitions of the halted validators in one write.
func (d *deployment) begin(ctx context.Context, next action) error {
	u, halted := next.units, next.halted
	d.noteSeen(next)
	for _, o := range halted {
		// A user skips an upgrade with a changed template that keeps the previous image.
		unit := u.Each[o]
		usesTemplateImage := d.retry && d.record.Image == "" && !d.record.Applied
		if usesTemplateImage && !slices.Contains(d.record.PreviousRevisions, unit.Template) {
			d.record.PreviousImages = slices.DeleteFunc(d.record.PreviousImages, func(image string) bool { return image == unit.Image })
		}
	}
	d.started, d.record.Unvoted = true, d.record.Unvoted || haltHeightOf(d.s, d.record.Name) > 0
	return d.gate.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		if d.record.Name != "" {
			network.SetUpgradeRecord(n, d.record)
		}
		for _, o := range transitions(n) {
			if network.Transition(n, o).Height < d.record.Height { // left by an earlier upgrade, and no other run would remove it
				network.SetTransition(n, o, nil)
			}
		}
		for _, o := range halted {
			if takesTransition(d.s, n, u, o) {
				t := gate.Supersede(n, u, o, v1alpha1.TransitionUpgrade, d.record.Height)
				d.gate.Baselines.Take(o, t, u.Each[o].Pod, d.record.Height)
				network.SetTransition(n, o, t)
			}
		}
	})
}

// takesTransition reports whether a halted node gets an Upgrade transition. It replaces a pending restart, but not a
// pending key change or resync. A spare node in a StatefulSet of its own gets none, because it has no entry in
// status.roster.
func takesTransition(s *step.Session, n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int) bool {
	survivesUpgrade := transition.Of(network.Transition(n, ordinal)).KeepsRevision()
	if survivesUpgrade {
		return false
	}
	return u.Set != nil || roster.IsFollower(ordinal) ||
		s.WantedNodes().Has(ordinal) || network.Entry(n, ordinal) != nil
}

// maxReplacements bounds how often one validator's pod is replaced by one run.
const maxReplacements = 5

// apply records the upgrade, writes the image, and replaces the pods that are due.
func (d *deployment) apply(ctx context.Context, next action) error {
	if next.returned { // the time that a cluster was unreachable does not count against its nodes
		d.deadline = time.Now().Add(d.gate.StartLimit())
	}
	if d.started && time.Now().After(d.deadline) {
		return fault.New(fault.TimedOut, "%w the pod template", errReverted)
	}
	// A node that halts late needs as long to start as the others.
	if !d.started || slices.ContainsFunc(next.halted, func(o int) bool { return !d.halted.Has(o) }) {
		d.halted = d.halted.And(next.halted)
		d.deadline = time.Now().Add(d.gate.StartLimit())
	}
	if err := d.writeTemplates(ctx, next); err != nil {
		return err
	}
	u, err := d.gate.Units(ctx)
	if err != nil {
		return err
	}
	var pods []gate.Order
	for _, o := range next.halted.And(next.early) {
		unit, before := u.Each[o], next.units.Each[o].Pod
		revision := unit.Template
		switch {
		case unit.Unknown != nil:
			continue
		case next.early.Has(o):
			revision = unit.Current
		case d.record.Image == "" && slices.Contains(d.record.PreviousRevisions, revision):
			return nothingStaged(u, o)
		case d.record.Image != "" && unit.Image != d.record.Image && rollout.Predates(d.s.Network, "", unit.Image) != nil:
			continue // another client has reverted the image; the next poll sets it again
		}
		d.replaced[o]++
		if d.replaced[o] > maxReplacements {
			return fault.New(fault.TimedOut, "%s was recreated with the wrong binary %d times: %w %s",
				u.Order.Title(o), maxReplacements, errReverted, u.Order.Workload(o))
		}
		pods = append(pods, gate.Order{Ordinal: o, Pod: before, Revision: revision})
	}
	d.retry = false
	return d.replace(ctx, u, pods)
}

// replace deletes pods. It ignores a refusal if another client has changed a pod template since u was read, because
// the next poll sets the image again.
func (d *deployment) replace(ctx context.Context, u *workload.Units, pods []gate.Order) error {
	if len(pods) == 0 {
		return nil
	}
	d.s.Log.Info(fmt.Sprintf("replacing %s at height %d", plan.Count(len(pods), "pod"), d.record.Height))
	began := time.Now()
	err := d.gate.Stop(ctx, gate.Request{Purpose: admission.Upgrade, Orders: pods, Units: u})
	d.deadline = d.deadline.Add(time.Since(began))       // a slow stop must not use up the time for the start
	if refused := gate.RefusalsIn(err); refused != nil { // the other nodes continue, and the next poll reports the cause
		for o, refusal := range refused {
			d.refused[o] = refusedStop{refusal, time.Now()}
			d.replaced[o]--
			if d.replaced[o] == 0 {
				delete(d.replaced, o)
			}
		}
		return nil
	}
	if !fault.Is(err, fault.Refused) {
		return err
	}
	current, listErr := d.gate.Units(ctx)
	templateChanged := func(p gate.Order) bool { return current.Each[p.Ordinal].Template != u.Each[p.Ordinal].Template }
	if listErr != nil || slices.ContainsFunc(pods, templateChanged) {
		return listErr
	}
	return err
}

func nothingStaged(u *workload.Units, ordinal int) error {
	return fault.New(fault.TimedOut, "the pod template of %s still has the binary that has halted", u.Order.Workload(ordinal))
}
