// Package savestate is the step that records the observed state of the network in the
// ValidatorNetwork's status, and marks the operation as succeeded.
//
// The step reads the chain and the cluster itself, and records only what it has read. It never overwrites the status of
// a run that acquired the lock later. It does not record keys or the fields of the StatefulSet.
//
// The step fails an operation that a user started if the network does not end up with the requested validator count.
// That can happen after an interrupted operation: a scale-up never unstakes a surplus validator, and a scale-down never
// stakes a desired validator that lacks a stake. It also happens after a stake or an unstake outside Rollcall.
package savestate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/needs"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct{ step.Common }

// Step is the save-state command.
var Step = step.New("save-state", "record the observed state and mark the operation as succeeded", save, step.RequiresLock("nothing to save"))

func save(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	if err != nil {
		return step.Result{}, err
	}
	if err := cmp.Or(checkNoSurplus(s, observed), checkNoShortfall(s, observed), checkNoManualChange(s, observed)); err != nil {
		return step.Result{}, err
	}
	if err := restorePause(ctx, s, observed); err != nil {
		return step.Result{}, err
	}
	needed := observeNeeds(ctx, s, observed)
	var msg string
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	vnet, err := s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		network.RecordCensus(vnet, observed)
		vnet.Status.Needs = needed
		subject := operation.Get(s.Common.Operation).HeadlineWithUnit(len(s.DesiredValidators))
		msg = fmt.Sprintf("%s done at height %d: %d bonded, %d signing", subject, observed.Height, vnet.Status.Bonded, vnet.Status.Signing)
		network.CompleteOperation(vnet, s.Common.RunUID, s.Step, msg, s.Now())
		network.RecordOutcome(vnet, s.Common.RunUID, observed.Height)
		if s.Common.Repair || s.Common.Resume || plan.IsIdleRoll(vnet.Status.LastOperation) {
			// CompleteOperation has cleared the condition Stalled, which reports a failure that needs a user. But an
			// automatic or idle run can succeed without fixing that failure. Set the condition again if the validator that
			// caused the failure still does not sign.
			network.RestoreStalledCondition(vnet)
		}
		if s.Common.Repair {
			// status.attempts counts how often the same repair was tried. Count a successful repair too, because only
			// the next reconciliation shows whether the drift is gone.
			network.CountSuccess(vnet, s.Now())
		}
		return true
	})
	if err != nil {
		return step.Result{}, err
	}
	s.Network = vnet
	s.LogNeedsError(workload.LabelGuarded(ctx, s.Clients, observed.NodeStates, network.NeededNodes(vnet)))
	if err := copyConfigMaps(ctx, s, observed); err != nil {
		s.Warn(remedy.New("a rollback could not restore the nodes' ConfigMaps: %s", step.ErrorAdvice(err)))
	}
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventSucceeded, msg)
	return step.Result{Message: msg}, nil
}

// observeNeeds returns what the guard must protect after this run, so that a removed validator or a replaced ConfigMap can be deleted at once.
func observeNeeds(ctx context.Context, s *step.Session, observed *census.Census) *v1alpha1.Needs {
	s.ReadMeshForFollowerRestart(ctx, observed, observed.NodeStates.Layout.Followers())
	checker := s.RestartChecker(observed.NodeStates)
	checker.Network = s.Network.DeepCopy()
	network.RecordCensus(checker.Network, observed)
	needed, _, err := needs.Observe(ctx, checker, needs.Followers(s.Network, observed.NodeStates.Layout, observed))
	s.LogNeedsError(err)
	return needed
}

// copyConfigMaps keeps the ConfigMaps with which the pods that this run has started work, for a later rollback.
func copyConfigMaps(ctx context.Context, s *step.Session, observed *census.Census) error {
	run, proven := s.Network.Status.LastOperation, network.ProvenPods(s.Network, observed)
	if run == nil || run.StartedAt == nil || !slices.ContainsFunc(proven, func(pod *corev1.Pod) bool {
		return len(configmaps.CopiedNames(pod)) > 0 && !workload.ReadyCondition(pod).LastTransitionTime.Time.Before(run.StartedAt.Time)
	}) {
		return nil
	}
	if err := s.ObserveConfigMaps(ctx, observed.NodeStates, observed.NodeStates.ExpectedNodes()); err != nil {
		return err
	}
	_, err := configmaps.NewKeeper(s.Clients, s.Network, observed.NodeStates).Copy(ctx, proven, false)
	return err
}

// restorePause pauses the rollouts that a restart had to leave under OnDelete or resumed, because its last pod was not ready yet.
// A pod would otherwise get the next edit of the pod template without a trial.
func restorePause(ctx context.Context, s *step.Session, observed *census.Census) error {
	for _, node := range observed.NodeStates.ByOrdinal {
		if node.CanUnpin || node.CanPause && s.Network.PausesRollouts() {
			_, err := gate.New(s, readiness.Timeouts{}).PauseRollouts(ctx)
			return err
		}
	}
	return nil
}

// checkNoSurplus returns an error if a user's scale-up leaves more validators staked than requested. A scale-up that
// the reconcile step has started as a repair is exempt, because reconcile follows it with a scale-down.
func checkNoSurplus(s *step.Session, observed *census.Census) error {
	if !operation.Get(s.Common.Operation).OnlyStakes() || s.Common.Repair || guardswitch.DisabledByTest("surplus-stake") {
		return nil
	}
	var surplus []string
	for _, validator := range plan.LeavingValidators(observed, s.DesiredValidators) {
		if validator.StakingRecord.Status != chain.Tombstoned { // a tombstoned validator is no surplus, because it can never rejoin the set
			surplus = append(surplus, s.Layout.Name(validator.Ordinal))
		}
	}
	if len(surplus) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "the %d desired validators are in consensus, but a scale-up does not unstake the surplus: %s",
		len(s.DesiredValidators), fault.JoinNames(surplus)).
		WithAdvice("%s to unstake the surplus, or run: %s", remedy.Wait.WithText("wait for reconcile"), remedy.Remove(surplus...))
}

// checkNoShortfall returns an error if a user's scale-down leaves fewer validators staked than requested. A removal of
// named validators and a repair by the reconcile step are exempt.
func checkNoShortfall(s *step.Session, observed *census.Census) error {
	if op := operation.Get(s.Common.Operation); !op.ScalesDown() || op.Retires || s.Common.Repair {
		return nil
	}
	var unstaked []string
	for _, validator := range plan.JoiningValidators(observed, s.DesiredValidators) {
		if !validator.IsStaked() && !validator.StakingRecord.Stakeless {
			unstaked = append(unstaked, s.Layout.Name(validator.Ordinal))
		}
	}
	if len(unstaked) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "the surplus validators are removed, but a scale-down does not stake the desired ones: %s", fault.JoinNames(unstaked)).
		WithAdvice("%s to stake them, or run: %s", remedy.Wait.WithText("wait for reconcile"), remedy.Scale(len(s.DesiredValidators)))
}

// checkNoManualChange returns an error if a user's scale has missed its count, because a stake was changed outside Rollcall.
func checkNoManualChange(s *step.Session, observed *census.Census) error {
	if !operation.Get(s.Common.Operation).HasCountAsGoal() || s.Common.Repair {
		return nil
	}
	return plan.RequireNoManualChange(s.Network, observed, s.DesiredValidators)
}
