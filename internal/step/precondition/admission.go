// Package precondition decides whether a chain node's pod may stop or start.
//
// A chain node is a validator or another full node. Package gate performs every stop and start, and first runs the
// checks of this package. Plans and dry runs run the same checks for the stops and starts that they foresee, and the drain
// guard runs them for evictions.
//
// Each stop or start has a Purpose, such as a rollback. A check applies to every purpose, unless it has a waiver for
// that purpose: a written reason why skipping it is safe. A new check therefore applies to all operations, and a new
// purpose gets all checks.
//
// The package is unrelated to Kubernetes admission control.
package precondition

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Purpose is why a node is stopped or started.
type Purpose string

// The purposes.
const (
	Restart           Purpose = "restart"        // a batch of a rolling restart
	Rollback          Purpose = "rollback"       // the return to the previous revision
	Reconnect         Purpose = "redial"         // the restart of a node that is cut off, stuck, or waits for its signer
	KeyChange         Purpose = "key change"     // a key rotation, or a move of the key to another signer
	Move              Purpose = "move"           // the move of a validator to another cluster or ValidatorNetwork
	Resync            Purpose = "resync"         // the replacement of the chain data
	Upgrade           Purpose = "upgrade"        // the switch to the new binary at the upgrade height, or back to the old binary before that height
	Recovery          Purpose = "recovery"       // the restart of a halted chain
	SurplusPodRemoval Purpose = "surplus"        // the deletion of a pod right before a scale-down removes it
	Scaling           Purpose = "scaling"        // a change of the number of validator pods
	Eviction          Purpose = "eviction"       // the eviction of a staked validator's node, or of a follower that connects validators
	SpareEviction     Purpose = "spare eviction" // the eviction of any other node
)

// Purposes lists all purposes.
var Purposes = []Purpose{Restart, Rollback, Reconnect, KeyChange, Move, Resync, Upgrade, Recovery, SurplusPodRemoval, Scaling, Eviction, SpareEviction}

// Action is what happens to a node's pod.
type Action int

// The actions.
const (
	// Stop ends a pod without creating another.
	Stop Action = 1 << iota
	// Start creates a pod for a node that has none.
	Start
	// Replace is the deletion of a pod that its controller recreates.
	Replace = Stop | Start
)

// Subject describes the stop or start of one chain node that is to be checked.
type Subject struct {
	Session *step.Session
	Ordinal int // the node's index in the network
	Purpose Purpose
	Action  Action
	// NodeStates are the workloads and pods of the chain nodes, and Revision is the pod template revision of the next
	// pod. The action Replace needs both. A change of the replicas sets only NodeStates.
	NodeStates *workload.NodeStates
	Revision   string
	// PlannedTransition is the transition (the status record of a restart in progress) that the run would write. If it is nil,
	// the checks use the recorded transition.
	PlannedTransition *v1alpha1.Transition
	// Plan is set if the checks run during planning. It is nil if they run right before the action.
	Plan *Plan
}

// Plan holds the inputs that exist only during planning. At that stage, the checks also store the consensus key that
// they accept in Subject.PlannedTransition.
type Plan struct {
	// Census is the snapshot of the pods and the chain. A restart and a resync need it. It can be nil for an operation
	// that is also planned while the chain is halted, such as an upgrade.
	Census *census.Census
	// Restart is the input of package restartcheck. It lists the checks that the operation skips.
	Restart restartcheck.Restart
	// NextUpgrade is the chain's next upgrade; zero if there is none.
	NextUpgrade chain.Upgrade
	// RevisionChecked is true if the operation has checked the pod template revision by rules of its own, so that the
	// general check is skipped. An example is a resync (a replacement of the node's chain data) that takes the node
	// past a chain upgrade.
	RevisionChecked bool
}

func (subject Subject) transition() *v1alpha1.Transition {
	return cmp.Or(subject.PlannedTransition, network.TransitionOf(subject.Session.Network, subject.Ordinal))
}

// Waivers maps each purpose that skips a check to the reason why that is safe.
type Waivers map[Purpose]string

// IsRequiredFor reports whether a purpose has no waiver.
func (w Waivers) IsRequiredFor(p Purpose) bool { return w[p] == "" }

// Check is one precondition of a stop or a start.
type Check struct {
	// Action selects the actions to which the check applies. A check of Stop or of Start also applies to Replace, which
	// includes both. The zero value selects every action.
	Action Action
	// Verify returns nil if the precondition holds, a fault.Refused with advice if it does not, and a fault.Transient
	// if the result is unknown.
	Verify  func(context.Context, Subject) error
	Waivers Waivers
	// OnlyInPlan is true for a check that needs Subject.Plan.
	OnlyInPlan bool
}

func (c Check) appliesTo(subject Subject) bool {
	switch {
	case subject.Action&c.Action != c.Action:
		return false
	case subject.Plan != nil:
		return c.Waivers.IsRequiredFor(subject.Purpose) || c.Waivers[subject.Purpose] == checkedByPlan
	}
	return c.Waivers.IsRequiredFor(subject.Purpose) && !c.OnlyInPlan
}

// CheckAll runs the checks that apply to a stop or a start, and returns the error of the first check that fails.
func CheckAll(ctx context.Context, subject Subject) error {
	var checks []func() error
	for _, check := range Checks {
		if check.appliesTo(subject) {
			checks = append(checks, func() error { return check.Verify(ctx, subject) })
		}
	}
	return subject.Session.RunChecks(checks...)
}
