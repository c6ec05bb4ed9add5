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

// This file has the main loop of an upgrade: wait until chain nodes halt, write the new image into their pod templates,
// replace their pods, and repeat until the nodes work. A "run" is one Job or Workflow that holds the network's lock.

// ErrPostponed is wrapped in the error of a run that holds the lock for an upgrade which the chain has moved far
// ahead. The run then waits for the height again, without the lock.
var ErrPostponed = errors.New("was postponed")

var errReverted = errors.New("another writer keeps reverting")

// deployResult is the result of a completed upgrade.
type outcome struct {
	Upgrade  chain.Upgrade
	Signing  int             // validators that sign with the new binary
	Replaced int             // the number of replaced pods
	Behind   roster.Ordinals // non-validator nodes that still have the previous binary
	Skipped  bool            // the chain has continued without applying the plan
}

// deploy waits until nodes halt for an upgrade, replaces their pods, and verifies that they sign above the upgrade's
// height. The caller must hold the lock. requestedByUser is true if a user has started the run for this upgrade.
func deploy(
	ctx context.Context, session *step.Session, runner *restart.Runner, handovers Handovers, upgrade chain.Upgrade, lateNodesLimit step.Limit,
	requestedByUser bool,
) (outcome, error) {
	units, err := runner.Units(ctx)
	if err != nil {
		return outcome{}, err
	}
	run := &deployment{
		s: session, gate: runner, handovers: handovers, stragglers: lateNodesLimit, proof: gate.NewProof(session, runner.Patience),
		scope:  Scope(ctx, session, units).And(units.Unknown()),
		record: v1alpha1.UpgradeStatus{Name: upgrade.Name, Height: upgrade.Height}, replaced: map[int]int{},
		refused:  map[int]refusedStop{},
		reported: map[string]bool{}, retry: requestedByUser, deadline: time.Now().Add(runner.StartLimit()),
	}
	run.reachable, run.starts = run.scope, runner.NewStarts(run.proof)
	if record := network.UpgradeRecord(session.Network, upgrade.Name); record != nil {
		run.record, run.started, run.late = *record.DeepCopy(), true, record.Applied && !requestedByUser
	}
	// Clear the marks of nodes that needed a user ("stalled") if a user has repeated the command. A node with that mark
	// would not be restarted if it loses its peers.
	stalled := slices.DeleteFunc(run.stallable(run.scope), func(o int) bool { return runner.Pending(o).Stalled == "" })
	if run.retry && len(stalled) > 0 {
		if err := runner.Edit(ctx, stalled, func(pendingWork *v1alpha1.Transition) { pendingWork.Stalled = "" }); err != nil {
			return outcome{}, err
		}
	}
	for {
		next, err := run.await(ctx)
		switch {
		case err != nil:
		case next.done:
			return run.finish(ctx, next)
		case len(next.release) > 0:
			run.released = run.released.And(next.release[:1])
			err = tolerate(ctx, session, handovers.ResumeRelease(ctx, next.release[0]),
				"the handover of "+session.Order.Name(next.release[0]))
		case !next.moved:
			err = run.apply(ctx, next)
		}
		if err != nil {
			return outcome{}, run.fail(ctx, err)
		}
	}
}

// upgradeRun is the state of one run of an upgrade. For each pod that the run replaces, it writes a transition: a
// record in the ValidatorNetwork's status that stays until the node signs, or has synced, with the new binary.
type deployment struct {
	s          *step.Session
	gate       *restart.Runner
	handovers  Handovers
	stragglers step.Limit      // how long to wait for nodes that are behind, once the others sign
	proof      *gate.Proof     // checks the signatures of the restarted nodes
	starts     *gate.Starts    // tracks the progress of their startup
	reachable  roster.Ordinals // the result of NodesToUpgrade
	scope      roster.Ordinals // the candidates that get the upgrade's current image
	reported   map[string]bool // the reverted templates for which an event was recorded

	record  v1alpha1.UpgradeStatus
	started bool // status.upgrades has the record
	late    bool // the upgrade is already applied, and only the remaining nodes need the new binary
	// retryRequested is true in a run that a user has started, until the run first replaces pods. While it is true, a
	// pod that an earlier run has already replaced is replaced again if its template has changed.
	retry    bool
	head     int64 // the highest block seen
	deadline time.Time
	replaced map[int]int // how often each node's pod was replaced, by ordinal
	refused  map[int]refusedStop
	// syncedNodes are the ready nodes that follow a running chain above the upgrade's height.
	following roster.Ordinals
	halted    roster.Ordinals // nodes that this run has seen halt
	unknown   roster.Ordinals // nodes whose cluster did not respond to the last poll
	overtaken roster.Ordinals // nodes that are below the height although the rest of the chain has passed it
	released  roster.Ordinals // nodes whose move of their key to another signer this run has continued
	pulled    *string         // the image that this run has pulled in advance, if any
	warning   remedy.Advice   // the last warning of warnOfObstacles
	warnedAt  time.Time       // when warnOfObstacles last checked
	// failedDoubleSignCheck is true once a node has failed to start because it found its own signature.
	doubleSignCheck bool
	// haltCause is the last diagnosis of the current halt; zero if there is none.
	haltCause census.Diagnosis
}

// replacementRefusal records why and when the safety checks last refused to replace a node's pod.
type refusedStop struct {
	cause error
	at    time.Time
}

func (run *deployment) upgrade() chain.Upgrade {
	return chain.Upgrade{Name: run.record.Name, Height: run.record.Height}
}

// hasUpgradeTransition reports whether a node has a transition of this upgrade. A transition from an earlier upgrade
// does not count, because it is no evidence that the node has halted again.
func (run *deployment) pending(ordinal int) bool {
	pendingWork := network.Transition(run.s.Network, ordinal)
	return pendingWork != nil && pendingWork.Kind == v1alpha1.TransitionUpgrade && pendingWork.Height >= run.record.Height
}

// awaitsVerification reports whether a node has reached the height, and has not signed or synced with the new binary
// yet. A node with an unfinished key change or resync has no upgrade transition, because it keeps its existing
// transition.
func (run *deployment) awaitsProof(ordinal int, unit workload.Unit) bool {
	survivesUpgrade := transition.Of(network.Transition(run.s.Network, ordinal)).KeepsRevision()
	inProgress := run.started && !run.record.Applied
	return run.pending(ordinal) ||
		survivesUpgrade && inProgress && rollout.PodPredates(run.s.Network, unit) == nil
}

// isStoppedForResync reports whether an interrupted resync has scaled a validator's StatefulSet to zero.
func (run *deployment) stoppedForResync(ordinal int, unit workload.Unit) bool {
	pendingWork := run.gate.Pending(ordinal)
	return transition.Of(pendingWork).ReplacesData && pendingWork.Stalled == "" && !unit.Asked
}

// hasTargetTemplate reports whether a pod has its workload's current template, and that template has the upgrade's
// image.
func (run *deployment) onTarget(unit workload.Unit) bool {
	return !unit.Old && (run.record.Image == "" || unit.Image == run.record.Image)
}

// needsNewBinary reports whether a validator's pod lacks the new binary.
func (run *deployment) needsNewBinary(ordinal int, unit workload.Unit) bool {
	image := workload.NodeContainer(unit.Pod).Image
	switch {
	case unit.Pod == nil:
		return false
	case slices.Contains(run.record.PreviousRevisions, unit.Revision), slices.Contains(run.record.PreviousImages, image):
		return true
	case run.onTarget(unit):
		return false
	case !run.started:
		return true
	case run.following.Has(ordinal): // the node already works, and replacing all such pods together would halt the chain again
		return false
	}
	reverted := rollout.Predates(run.s.Network, unit.Template, unit.Image) != nil && !control.Disabled("upgrade-keeps-running-pods")
	wrongImage := run.record.Image != "" && image != run.record.Image
	return run.awaitsProof(ordinal, unit) && (run.retry && !reverted || wrongImage)
}

// recordPreviousRevisions records the revisions and images that have the previous binary, and so must not run above the
// height. It skips pods with Cosmovisor, and revisions with which a node has already passed the height.
func (run *deployment) notePrevious(next action, nodes roster.Ordinals) {
	add := func(list *[]string, item string) {
		if item != "" && !slices.Contains(*list, item) {
			*list = append(*list, item)
		}
	}
	var passedRevisions []string
	for _, ordinal := range next.passed {
		passedRevisions = append(passedRevisions, next.units.Each[ordinal].Revision)
	}
	for _, ordinal := range nodes {
		unit := next.units.Each[ordinal]
		if unit.Switches || slices.Contains(passedRevisions, unit.Revision) {
			continue
		}
		target := cmp.Or(run.record.Image, unit.Image)
		for _, revision := range []string{unit.Revision, unit.Current, unit.Template, run.gate.Facts(next.units).Proven(ordinal)} {
			if revision != unit.Template || unit.Image != target {
				add(&run.record.PreviousRevisions, revision)
			}
		}
		if unit.Image != target {
			add(&run.record.PreviousImages, unit.Image)
		}
		if image := workload.NodeContainer(unit.Pod).Image; unit.Old && image != target {
			add(&run.record.PreviousImages, image)
		}
	}
}

// recordStart records the upgrade and the transitions of the halted validators in one status update.
func (run *deployment) begin(ctx context.Context, next action) error {
	units, halted := next.units, next.halted
	run.noteSeen(next)
	for _, ordinal := range halted {
		// To skip an upgrade, a user adds --unsafe-skip-upgrades to the template and keeps the previous image. That
		// image must then no longer count as outdated.
		unit := units.Each[ordinal]
		usesTemplateImage := run.retry && run.record.Image == "" && !run.record.Applied
		if usesTemplateImage && !slices.Contains(run.record.PreviousRevisions, unit.Template) {
			run.record.PreviousImages = slices.DeleteFunc(run.record.PreviousImages, func(image string) bool { return image == unit.Image })
		}
	}
	run.started, run.record.Unvoted = true, run.record.Unvoted || haltHeightOf(run.s, run.record.Name) > 0
	return run.gate.Record(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		if run.record.Name != "" {
			network.SetUpgradeRecord(vnet, run.record)
		}
		for _, ordinal := range transitions(vnet) {
			if network.Transition(vnet, ordinal).Height < run.record.Height { // left by an earlier upgrade, and no other run would remove it
				network.SetTransition(vnet, ordinal, nil)
			}
		}
		for _, ordinal := range halted {
			if takesTransition(run.s, vnet, units, ordinal) {
				pendingWork := gate.Supersede(vnet, units, ordinal, v1alpha1.TransitionUpgrade, run.record.Height)
				run.gate.Baselines.Take(ordinal, pendingWork, units.Each[ordinal].Pod, run.record.Height)
				network.SetTransition(vnet, ordinal, pendingWork)
			}
		}
	})
}

// needsUpgradeTransition reports whether a halted node gets an upgrade transition. That transition replaces an
// unfinished restart, but not an unfinished key change or resync. An unused node with its own StatefulSet gets no
// transition, because status.roster, where transitions are stored, does not list it.
func takesTransition(session *step.Session, vnet *v1alpha1.ValidatorNetwork, units *workload.Units, ordinal int) bool {
	survivesUpgrade := transition.Of(network.Transition(vnet, ordinal)).KeepsRevision()
	if survivesUpgrade {
		return false
	}
	return units.Set != nil || roster.IsFollower(ordinal) ||
		session.WantedNodes().Has(ordinal) || network.Entry(vnet, ordinal) != nil
}

// maxReplacements bounds how often one validator's pod is replaced by one run.
const maxReplacements = 5

// applyAction records the upgrade, writes the image into the pod templates, and replaces the pods that next lists.
func (run *deployment) apply(ctx context.Context, next action) error {
	if next.returned { // the time that a cluster was unreachable does not count against its nodes
		run.deadline = time.Now().Add(run.gate.StartLimit())
	}
	if run.started && time.Now().After(run.deadline) {
		return fault.New(fault.TimedOut, "%w the pod template", errReverted)
	}
	// A node that halts late needs as long to start as the others.
	if !run.started || slices.ContainsFunc(next.halted, func(ordinal int) bool { return !run.halted.Has(ordinal) }) {
		run.halted = run.halted.And(next.halted)
		run.deadline = time.Now().Add(run.gate.StartLimit())
	}
	if err := run.writeTemplates(ctx, next); err != nil {
		return err
	}
	units, err := run.gate.Units(ctx)
	if err != nil {
		return err
	}
	var pods []gate.Order
	for _, ordinal := range next.halted.And(next.early) {
		unit, observedPod := units.Each[ordinal], next.units.Each[ordinal].Pod
		revision := unit.Template
		switch {
		case unit.Unknown != nil:
			continue
		case next.early.Has(ordinal):
			revision = unit.Current
		case run.record.Image == "" && slices.Contains(run.record.PreviousRevisions, revision):
			return nothingStaged(units, ordinal)
		case run.record.Image != "" && unit.Image != run.record.Image && rollout.Predates(run.s.Network, "", unit.Image) != nil:
			continue // another client has reverted the image; the next poll sets it again
		}
		run.replaced[ordinal]++
		if run.replaced[ordinal] > maxReplacements {
			return fault.New(fault.TimedOut, "%s was recreated with the wrong binary %d times: %w %s",
				units.Order.Title(ordinal), maxReplacements, errReverted, units.Order.Workload(ordinal))
		}
		pods = append(pods, gate.Order{Ordinal: ordinal, Pod: observedPod, Revision: revision})
	}
	run.retry = false
	return run.replace(ctx, units, pods)
}

// replacePods deletes the pods. If the deletion is refused because another client has changed a pod template since
// units was read, it returns no error: the next poll sets the image again.
func (run *deployment) replace(ctx context.Context, units *workload.Units, pods []gate.Order) error {
	if len(pods) == 0 {
		return nil
	}
	run.s.Log.Info(fmt.Sprintf("replacing %s at height %d", plan.Count(len(pods), "pod"), run.record.Height))
	began := time.Now()
	err := run.gate.Stop(ctx, gate.Request{Purpose: admission.Upgrade, Orders: pods, Units: units})
	run.deadline = run.deadline.Add(time.Since(began))   // a slow stop must not use up the time for the start
	if refused := gate.RefusalsIn(err); refused != nil { // the other nodes continue, and the next poll reports the cause
		for ordinal, refusal := range refused {
			run.refused[ordinal] = refusedStop{refusal, time.Now()}
			run.replaced[ordinal]--
			if run.replaced[ordinal] == 0 {
				delete(run.replaced, ordinal)
			}
		}
		return nil
	}
	if !fault.Is(err, fault.Refused) {
		return err
	}
	current, listErr := run.gate.Units(ctx)
	templateChanged := func(p gate.Order) bool { return current.Each[p.Ordinal].Template != units.Each[p.Ordinal].Template }
	if listErr != nil || slices.ContainsFunc(pods, templateChanged) {
		return listErr
	}
	return err
}

func nothingStaged(units *workload.Units, ordinal int) error {
	return fault.New(fault.TimedOut, "the pod template of %s still has the binary that has halted", units.Order.Workload(ordinal))
}
