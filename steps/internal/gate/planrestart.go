package gate

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file plans the restart of a chain node, and checks the plan before anything is changed. The plan is a
// transition: the record of an unfinished restart in the ValidatorNetwork's status. Package precondition has the safety
// checks.

// NewTransition returns a transition that replaces a node's pod and keeps its StatefulSet revision.
func NewTransition(kind v1alpha1.TransitionKind, height int64, node workload.NodeState) *v1alpha1.Transition {
	restart := &v1alpha1.Transition{Kind: kind, Height: height, FromRevision: node.PodRevision, ToRevision: node.PodRevision}
	if node.Pod != nil {
		restart.Pod = string(node.Pod.UID)
	}
	return restart
}

// NewSupersedingTransition is like NewTransition, for an upgrade or a recovery. The result takes the place of any
// transition that is pending for the node.
//
// FromRevision is normally the StatefulSet revision of the current pod. But that pod might come from an unfinished
// restart, and might never have worked. So FromRevision is here the revision that the node is known to need (see
// rollout.Planner.RequiredRevision).
func NewSupersedingTransition(
	vnet *v1alpha1.ValidatorNetwork, nodeStates *workload.NodeStates, ordinal int, kind v1alpha1.TransitionKind, height int64,
) *v1alpha1.Transition {
	restart := NewTransition(kind, height, nodeStates.ByOrdinal[ordinal])
	restart.FromRevision, restart.ToRevision, restart.NoRollback = rollout.NewPlanner(vnet, nodeStates).RequiredRevision(ordinal), "", true
	if pending := network.TransitionOf(vnet, ordinal); pending != nil && pending.Kind == kind {
		// The user has repeated the command. Keep Before, the state of the node before the first attempt, so that the
		// new pod is still compared with the original pod.
		restart.Before = pending.Before
	}
	return restart
}

// RestartOptions holds an operation's options for a restart. The zero value keeps the pod's revision.
type RestartOptions struct {
	// UseCurrentTemplate deploys the current pod template. NoRollback keeps that template even if the node fails with
	// it.
	UseCurrentTemplate, NoRollback bool
	// NextUpgrade is the chain's next upgrade.
	NextUpgrade chain.Upgrade
	// Purpose selects the checks before the stop. It defaults to precondition.Restart.
	Purpose precondition.Purpose
}

// RestartCheckInput converts a transition into the input of package restartcheck.
func RestartCheckInput(ordinal int, restart *v1alpha1.Transition, skip ...diag.Check) restartcheck.Restart {
	r := restartcheck.Restart{Ordinal: ordinal, Revision: restart.ToRevision, SkippedChecks: skip}
	if transition.CanRollBack(restart) {
		r.RollbackRevision = restart.FromRevision
	}
	return r
}

// PlanRestart returns the transition that restarts a validator. It refuses the restart if the new pod would get an
// unintended revision or key, or could not start.
func PlanRestart(
	ctx context.Context, session *step.Session, observed *census.Census, validator census.Validator, options RestartOptions,
) (*v1alpha1.Transition, error) {
	node := observed.NodeStates.ByOrdinal[validator.Ordinal]
	restart := NewTransition(v1alpha1.TransitionRestart, observed.Height, node)
	planner := rollout.NewPlanner(session.Network, observed.NodeStates)
	target := planner.RestartTarget(validator.Ordinal,
		rollout.RestartRequest{DeploysTemplate: options.UseCurrentTemplate, NoRollback: options.NoRollback})
	restart.FromRevision, restart.ToRevision, restart.NoRollback = target.FromRevision, target.ToRevision, target.NoRollback
	if node.Pod == nil && !node.ExpectsPod {
		return nil, noPodError(session, observed, validator)
	}
	var err error
	if options.Purpose == "" {
		if restart.ConfigMaps, err = editsToTry(ctx, session, observed.NodeStates, validator.Ordinal); err != nil {
			return nil, err
		}
	}
	// A node that has missed an upgrade may need an edited template for its resync, which deploys none. The user can ask for that here.
	preparesResync := options.NoRollback && slices.Contains(session.Common.Names, session.Layout.Name(validator.Ordinal)) && !workload.IsReady(node.Pod) &&
		planner.MissedUpgradeAndTemplateIsStaged(validator.Ordinal) && plan.CheckTemplateAtHeight(session.Network, observed.NodeStates, validator.Ordinal, options.NextUpgrade) == nil
	err = precondition.CheckAll(ctx, precondition.Subject{
		Session: session, Ordinal: validator.Ordinal, Purpose: cmp.Or(options.Purpose, precondition.Restart), Action: precondition.Replace,
		NodeStates: observed.NodeStates, Revision: restart.ToRevision, PlannedTransition: restart,
		Plan: &precondition.Plan{Census: observed, Restart: RestartCheckInput(validator.Ordinal, restart), NextUpgrade: options.NextUpgrade, RevisionChecked: preparesResync},
	})
	if err != nil || validator.SetEntry == nil || !observed.SignedRecently(validator.Identity.Address) {
		return restart, err
	}
	return restart, cmp.Or(checkDoubleSignSetting(ctx, session, observed, validator, restart), checkVolumeSetup(ctx, session, observed, validator, restart))
}

// noPodError refuses the restart of a node that neither has nor expects a pod.
func noPodError(session *step.Session, observed *census.Census, validator census.Validator) error {
	switch {
	case roster.IsAuxiliary(validator.Ordinal):
		return fault.New(fault.Refused, "%s has no pod to restart", observed.DisplayName(validator.Ordinal)).Because("%s", observed.NodeStates.ByOrdinal[validator.Ordinal].NoPodReason).
			WithAdvice("start it with the tool that manages its workload")
	case session.Layout.IsRetired(validator.Ordinal):
		return fault.New(fault.Refused, "%s is retired, and is not restarted", observed.DisplayName(validator.Ordinal)).
			WithAdvice("to bring it back, run: %s", remedy.Reinstate(session.Layout.Name(validator.Ordinal)))
	case validator.HasMovedKey():
		return fault.New(fault.Refused, "%s has no pod to restart, because its key has moved to another network",
			observed.DisplayName(validator.Ordinal)).
			WithAdvice("to take it out of this network, run: %s", remedy.Remove(session.Layout.Name(validator.Ordinal)))
	}
	return fault.New(fault.Refused, "%s has no pod to restart, because it has not been started", observed.DisplayName(validator.Ordinal)).
		WithAdvice("finish the scale-up first: %s", remedy.Scale(len(session.DesiredValidators)))
}

// editsToTry returns the ConfigMaps with whose present content a node has not worked yet.
func editsToTry(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int) ([]string, error) {
	node := states.ByOrdinal[ordinal]
	edited, err := session.RestartChecker(states).EditedConfigMaps(ctx, ordinal)
	if err != nil || workload.IsReady(node.Pod) {
		return edited, err
	}
	keeper := configmaps.NewKeeper(session.Clients, session.Network, states)
	for _, name := range configmaps.CopiedNames(node.Pod) { // the pod may have failed on an edit that it has loaded without a run
		if edit, err := keeper.ReadEdit(ctx, node.Cluster, name); err != nil {
			return nil, err
		} else if edit.CanRestore() && !slices.Contains(edited, name) {
			edited = append(edited, name)
		}
	}
	return edited, nil
}

// CheckKeyChangeRestart checks that a validator's pod can be restarted with the key in its Secret, and with nothing
// else changed.
func CheckKeyChangeRestart(ctx context.Context, session *step.Session, observed *census.Census, ordinal int, nextUpgrade chain.Upgrade) error {
	node, action := observed.NodeStates.ByOrdinal[ordinal], precondition.Replace
	if node.Pod == nil {
		action = precondition.Start
	}
	restart := NewTransition(v1alpha1.TransitionRestart, observed.Height, node)
	err := precondition.CheckAll(ctx, precondition.Subject{
		Session: session, Ordinal: ordinal, Purpose: precondition.KeyChange, Action: action,
		NodeStates: observed.NodeStates, Revision: node.PodRevision, PlannedTransition: restart,
		Plan: &precondition.Plan{Restart: restartcheck.Restart{Ordinal: ordinal, Revision: node.PodRevision}, NextUpgrade: nextUpgrade},
	})
	if err != nil {
		return err
	}
	_, err = CheckImagePulls(ctx, session, observed, RestartCheckInput(ordinal, restart))
	return err
}

// CheckPlannedRestarts checks the restarts that an upgrade or a recovery plans. transitions holds their transitions by
// ordinal, and may be nil.
func CheckPlannedRestarts(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates,
	purpose precondition.Purpose, restarts []restartcheck.Restart, transitions map[int]*v1alpha1.Transition,
) error {
	for _, r := range restarts {
		subject := precondition.Subject{
			Session: session, Ordinal: r.Ordinal, Purpose: purpose, Action: precondition.Replace,
			NodeStates: nodeStates, Revision: r.Revision, PlannedTransition: transitions[r.Ordinal], Plan: &precondition.Plan{Restart: r},
		}
		if err := precondition.CheckAll(ctx, subject); err != nil {
			return err
		}
	}
	return nil
}

// CheckPlannedScaling checks a planned stop or start that changes the replicas of a workload.
func CheckPlannedScaling(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates,
	purpose precondition.Purpose, action precondition.Action, nodes roster.Ordinals,
) error {
	var checks []func() error
	for _, ordinal := range nodes {
		subject := precondition.Subject{Session: session, Ordinal: ordinal, Purpose: purpose,
			Action: action, NodeStates: nodeStates, Plan: &precondition.Plan{}}
		checks = append(checks, func() error { return precondition.CheckAll(ctx, subject) })
	}
	return session.RunChecks(checks...)
}
