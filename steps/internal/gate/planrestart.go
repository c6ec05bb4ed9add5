package gate

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file plans the restart of a chain node, and checks the plan before anything is changed. The plan is a
// transition: the record of an unfinished restart in the ValidatorNetwork's status. A census is the observed state of
// the pods and the chain. Package admission has the safety checks.

// NewTransition returns a transition that replaces a node's pod and keeps its revision.
func Start(kind v1alpha1.TransitionKind, height int64, node workload.Unit) *v1alpha1.Transition {
	restart := &v1alpha1.Transition{Kind: kind, Height: height, FromRevision: node.Revision, ToRevision: node.Revision}
	if node.Pod != nil {
		restart.Pod = string(node.Pod.UID)
	}
	return restart
}

// NewSupersedingTransition is like NewTransition, for an upgrade or a recovery that replaces any pending transition.
// FromRevision is the revision that the node is known to need. The pod's current revision is not used, because it may
// be a template that has never worked.
func Supersede(
	vnet *v1alpha1.ValidatorNetwork, nodeStates *workload.Units, ordinal int, kind v1alpha1.TransitionKind, height int64,
) *v1alpha1.Transition {
	restart := Start(kind, height, nodeStates.Each[ordinal])
	restart.FromRevision, restart.ToRevision, restart.NoRollback = rollout.Of(vnet, nodeStates).Needs(ordinal), "", true
	if pending := network.Transition(vnet, ordinal); pending != nil && pending.Kind == kind {
		// A repeated command still compares with the first pod.
		restart.Before = pending.Before
	}
	return restart
}

// RestartOptions holds an operation's options for a restart. The zero value keeps the pod's revision.
type Intent struct {
	// UseCurrentTemplate deploys the current pod template. NoRollback keeps that template even if the node fails with
	// it.
	Fresh, NoRollback bool
	// NextUpgrade is the chain's next upgrade.
	Planned chain.Upgrade
	// Purpose selects the checks before the stop. It defaults to admission.Restart.
	Purpose admission.Purpose
}

// RestartCheckInput converts a transition into the input of package restartcheck.
func RestartOf(ordinal int, restart *v1alpha1.Transition, skip ...restartcheck.Name) restartcheck.Restart {
	r := restartcheck.Restart{Ordinal: ordinal, Revision: restart.ToRevision, Skip: skip}
	if transition.Revertible(restart) {
		r.Fallback = restart.FromRevision
	}
	return r
}

// PlanRestart returns the transition that restarts a validator. It refuses the restart if the new pod would get an
// unintended revision or key, or could not start.
func PlanRestart(
	ctx context.Context, session *step.Session, observed *census.Census, validator census.Validator, options Intent,
) (*v1alpha1.Transition, error) {
	node := observed.Units.Each[validator.Ordinal]
	restart := Start(v1alpha1.TransitionRestart, observed.Height, node)
	target := rollout.Of(session.Network, observed.Units).Target(validator.Ordinal,
		rollout.Request{Fresh: options.Fresh, NoRollback: options.NoRollback})
	restart.FromRevision, restart.ToRevision, restart.NoRollback = target.From, target.Run, target.NoRollback
	switch {
	case node.Pod == nil && !node.Asked && roster.IsFurther(validator.Ordinal):
		return nil, fault.New(fault.Refused, "%s has no pod to restart", observed.Title(validator.Ordinal)).Because("%s", node.Lacks).
			Hint("start it with the tool that manages its workload")
	case node.Pod == nil && !node.Asked && session.Order.IsRetired(validator.Ordinal):
		return nil, fault.New(fault.Refused, "%s is retired, and is not restarted", observed.Title(validator.Ordinal)).
			Hint("to bring it back, run: %s", remedy.Reinstate(session.Order.Name(validator.Ordinal)))
	case node.Pod == nil && !node.Asked && validator.Elsewhere():
		return nil, fault.New(fault.Refused, "%s has no pod to restart, because its key has moved to another network",
			observed.Title(validator.Ordinal)).
			Hint("to take it out of this network, run: %s", remedy.Remove(session.Order.Name(validator.Ordinal)))
	case node.Pod == nil && !node.Asked:
		return nil, fault.New(fault.Refused, "%s has no pod to restart, because it has not been started", observed.Title(validator.Ordinal)).
			Hint("finish the scale-up first: %s", remedy.Scale(len(session.Wanted)))
	}
	return restart, admission.Refuse(ctx, admission.Subject{
		Session: session, Ordinal: validator.Ordinal, Purpose: cmp.Or(options.Purpose, admission.Restart), Action: admission.Replace,
		Units: observed.Units, Revision: restart.ToRevision, Intended: restart,
		Plan: &admission.Plan{Census: observed, Restart: RestartOf(validator.Ordinal, restart), NextUpgrade: options.Planned},
	})
}

// CheckKeyChangeRestart checks that a validator's pod can be restarted with the key in its Secret, and with nothing
// else changed.
func RefuseKeyRestart(ctx context.Context, session *step.Session, observed *census.Census, ordinal int, nextUpgrade chain.Upgrade) error {
	node, action := observed.Units.Each[ordinal], admission.Replace
	if node.Pod == nil {
		action = admission.Start
	}
	restart := Start(v1alpha1.TransitionRestart, observed.Height, node)
	err := admission.Refuse(ctx, admission.Subject{
		Session: session, Ordinal: ordinal, Purpose: admission.KeyChange, Action: action,
		Units: observed.Units, Revision: node.Revision, Intended: restart,
		Plan: &admission.Plan{Restart: restartcheck.Restart{Ordinal: ordinal, Revision: node.Revision}, NextUpgrade: nextUpgrade},
	})
	if err != nil {
		return err
	}
	_, err = PlanImages(ctx, session, observed, RestartOf(ordinal, restart))
	return err
}

// CheckPlannedRestarts checks the restarts that an upgrade or a recovery plans. intended holds their transitions by
// ordinal, and may be nil.
func AdmitRestarts(
	ctx context.Context, session *step.Session, nodeStates *workload.Units,
	purpose admission.Purpose, restarts []restartcheck.Restart, intended map[int]*v1alpha1.Transition,
) error {
	for _, r := range restarts {
		subject := admission.Subject{
			Session: session, Ordinal: r.Ordinal, Purpose: purpose, Action: admission.Replace,
			Units: nodeStates, Revision: r.Revision, Intended: intended[r.Ordinal], Plan: &admission.Plan{Restart: r},
		}
		if err := admission.Refuse(ctx, subject); err != nil {
			return err
		}
	}
	return nil
}

// CheckPlannedScaling checks a planned stop or start that changes the replicas of a workload.
func AdmitPlanned(
	ctx context.Context, session *step.Session, nodeStates *workload.Units,
	purpose admission.Purpose, action admission.Action, nodes roster.Ordinals,
) error {
	var checks []func() error
	for _, ordinal := range nodes {
		subject := admission.Subject{Session: session, Ordinal: ordinal, Purpose: purpose,
			Action: action, Units: nodeStates, Plan: &admission.Plan{}}
		checks = append(checks, func() error { return admission.Refuse(ctx, subject) })
	}
	return session.Overlap(checks...)
}
