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

// Start returns a transition that replaces a validator's pod and keeps its revision. A transition is the entry for
// an unfinished restart in the ValidatorNetwork's status.
func Start(kind v1alpha1.TransitionKind, height int64, u workload.Unit) *v1alpha1.Transition {
	t := &v1alpha1.Transition{Kind: kind, Height: height, FromRevision: u.Revision, ToRevision: u.Revision}
	if u.Pod != nil {
		t.Pod = string(u.Pod.UID)
	}
	return t
}

// Supersede is like Start, for an upgrade or a recovery that replaces any pending transition. FromRevision is the
// revision that the node needs, and not the pod's current one, which may be an unverified template.
func Supersede(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int, kind v1alpha1.TransitionKind, height int64) *v1alpha1.Transition {
	t := Start(kind, height, u.Each[ordinal])
	t.FromRevision, t.ToRevision, t.NoRollback = rollout.Of(n, u).Needs(ordinal), "", true
	if pending := network.Transition(n, ordinal); pending != nil && pending.Kind == kind { // a repeated command still compares with the first pod
		t.Before = pending.Before
	}
	return t
}

// Intent holds an operation's options for a restart. The zero value keeps the pod's revision.
type Intent struct {
	// Fresh deploys the current pod template. NoRollback keeps that template even if the node fails with it.
	Fresh, NoRollback bool
	// Planned is the chain's next upgrade.
	Planned chain.Upgrade
	// Purpose selects the checks before the stop. It defaults to admission.Restart.
	Purpose admission.Purpose
}

// RestartOf converts a transition into the input of package restartcheck.
func RestartOf(ordinal int, t *v1alpha1.Transition, skip ...restartcheck.Name) restartcheck.Restart {
	r := restartcheck.Restart{Ordinal: ordinal, Revision: t.ToRevision, Skip: skip}
	if transition.Revertible(t) {
		r.Fallback = t.FromRevision
	}
	return r
}

// PlanRestart returns the transition that restarts a validator. It refuses the restart if the new pod would get an
// unintended revision or key, or could not start.
func PlanRestart(ctx context.Context, s *step.Session, c *census.Census, v census.Validator, intent Intent) (*v1alpha1.Transition, error) {
	unit := c.Units.Each[v.Ordinal]
	t := Start(v1alpha1.TransitionRestart, c.Height, unit)
	target := rollout.Of(s.Network, c.Units).Target(v.Ordinal, rollout.Request{Fresh: intent.Fresh, NoRollback: intent.NoRollback})
	t.FromRevision, t.ToRevision, t.NoRollback = target.From, target.Run, target.NoRollback
	switch {
	case unit.Pod == nil && !unit.Asked && roster.IsFurther(v.Ordinal):
		return nil, fault.New(fault.Refused, "%s has no pod to restart", c.Title(v.Ordinal)).Because("%s", unit.Lacks).
			Hint("start it with the tool that manages its workload")
	case unit.Pod == nil && !unit.Asked && s.Order.IsRetired(v.Ordinal):
		return nil, fault.New(fault.Refused, "%s is retired, and is not restarted", c.Title(v.Ordinal)).
			Hint("to bring it back, run: %s", remedy.Reinstate(s.Order.Name(v.Ordinal)))
	case unit.Pod == nil && !unit.Asked && v.Elsewhere():
		return nil, fault.New(fault.Refused, "%s has no pod to restart, because its key has moved to another network", c.Title(v.Ordinal)).
			Hint("to take it out of this network, run: %s", remedy.Remove(s.Order.Name(v.Ordinal)))
	case unit.Pod == nil && !unit.Asked:
		return nil, fault.New(fault.Refused, "%s has no pod to restart, because it has not been started", c.Title(v.Ordinal)).
			Hint("finish the scale-up first: %s", remedy.Scale(len(s.Wanted)))
	}
	return t, admission.Refuse(ctx, admission.Subject{
		Session: s, Ordinal: v.Ordinal, Purpose: cmp.Or(intent.Purpose, admission.Restart), Action: admission.Replace,
		Units: c.Units, Revision: t.ToRevision, Intended: t,
		Plan: &admission.Plan{Census: c, Restart: RestartOf(v.Ordinal, t), NextUpgrade: intent.Planned},
	})
}

// RefuseKeyRestart checks that a validator's pod can be restarted with the key in its Secret and
// nothing else changed. planned is the chain's next upgrade.
func RefuseKeyRestart(ctx context.Context, s *step.Session, c *census.Census, ordinal int, planned chain.Upgrade) error {
	unit, action := c.Units.Each[ordinal], admission.Replace
	if unit.Pod == nil {
		action = admission.Start
	}
	t := Start(v1alpha1.TransitionRestart, c.Height, unit)
	err := admission.Refuse(ctx, admission.Subject{
		Session: s, Ordinal: ordinal, Purpose: admission.KeyChange, Action: action, Units: c.Units, Revision: unit.Revision, Intended: t,
		Plan: &admission.Plan{Restart: restartcheck.Restart{Ordinal: ordinal, Revision: unit.Revision}, NextUpgrade: planned},
	})
	if err != nil {
		return err
	}
	_, err = PlanImages(ctx, s, c, RestartOf(ordinal, t))
	return err
}

// AdmitRestarts checks the restarts that an upgrade or a recovery plans. intended holds their transitions by
// ordinal, and may be nil.
func AdmitRestarts(
	ctx context.Context, s *step.Session, u *workload.Units,
	purpose admission.Purpose, restarts []restartcheck.Restart, intended map[int]*v1alpha1.Transition,
) error {
	for _, r := range restarts {
		x := admission.Subject{
			Session: s, Ordinal: r.Ordinal, Purpose: purpose, Action: admission.Replace,
			Units: u, Revision: r.Revision, Intended: intended[r.Ordinal], Plan: &admission.Plan{Restart: r},
		}
		if err := admission.Refuse(ctx, x); err != nil {
			return err
		}
	}
	return nil
}

// AdmitPlanned checks a planned stop or start that changes the replicas of a workload.
func AdmitPlanned(
	ctx context.Context, s *step.Session, u *workload.Units, purpose admission.Purpose, action admission.Action, nodes roster.Ordinals,
) error {
	var checks []func() error
	for _, o := range nodes {
		x := admission.Subject{Session: s, Ordinal: o, Purpose: purpose, Action: action, Units: u, Plan: &admission.Plan{}}
		checks = append(checks, func() error { return admission.Refuse(ctx, x) })
	}
	return s.Overlap(checks...)
}
