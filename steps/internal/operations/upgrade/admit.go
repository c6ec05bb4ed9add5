package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// The reasons of the condition UpgradeUnprepared.
const (
	ReasonNoEntry    = "NoEntry"
	ReasonNoChange   = "NothingToDeploy"
	ReasonPreflight  = "PreflightFailed"
	ReasonHaltHeight = "HaltHeightRefused"
	// ReasonUnconfirmed raises the alert, but reconcile still follows the upgrade.
	ReasonUnconfirmed = v1alpha1.ReasonCosmovisorUnconfirmed
)

// Admit refuses an upgrade that has not started and would fail at its height. The upgrade command, resumed runs and
// reconcile all call it. unset is true if a rolling restart must first give the nodes the halt height. Once the
// chain has halted, callers ignore a refusal, because it would only keep the chain halted.
func Admit(ctx context.Context, s *step.Session, u *plan.Upgrading) (unset bool, err error) {
	if network.UpgradeRecord(s.Network, u.Name) != nil {
		return false, nil
	}
	if entry := network.UpgradeEntry(s.Network, u.Name); entry != nil && entry.HaltHeight > 0 {
		c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
		if err != nil || c.Height >= u.Height {
			return false, err
		}
		h, err := AdmitHaltHeight(ctx, s, c)
		if err != nil {
			return false, err
		}
		unset = len(h.Pods) > 0
	}
	units, err := s.Workload.List(ctx)
	if err != nil {
		return false, err
	}
	return unset, admitRestarts(ctx, s, units, u.Requested, !u.Itself)
}

// admitRestarts checks that every node can start again on the halted chain. replaced is false if
// the nodes restart inside their pods.
func admitRestarts(ctx context.Context, s *step.Session, u *workload.Units, image string, replaced bool) error {
	hazards, err := hazard.OfNetwork(ctx, s.Clients, s.Network, u)
	if err != nil {
		return err
	}
	facts, nodes := rollout.Of(s.Network, u), roster.WithoutFollowers(u.AskedNodes())
	keepsRunningRevision := slices.ContainsFunc(nodes, func(o int) bool { return facts.Withheld(o, image) != "" })
	if f, blocks := hazards.Blocking(replaced && !keepsRunningRevision); blocks {
		return fault.New(fault.Refused, "%s", f.Message).Hint("%s", f.Fix)
	}
	if err := refuseStranding(ctx, s, u, image); err != nil || !replaced {
		return err
	}
	bases, err := Bases(ctx, s, u, nodes, image, beforeHalt)
	if err != nil && !fault.Is(err, fault.Config) { // the upgrade deploys the template if a revision is unreadable
		return err
	}
	return preflight(ctx, s, u, Restarts(s, u, nodes, image, bases))
}

// Warnings turns a network's hazards (settings that can hinder an upgrade or a recovery) into warnings for a plan.
func Warnings(r hazard.Report) (all []remedy.Advice) {
	for _, f := range r.Findings {
		all = append(all, remedy.New("%s; %s", f.Message, f.Fix))
	}
	for _, f := range r.Unchecked {
		if f.Kind == hazard.DoubleSignCheck { // runs lack the permissions for the other checks by design
			all = append(all, remedy.New("%s; check it with: %s", f.Message, remedy.Doctor()))
		}
	}
	return all
}

// Unprepared converts an error of Admit into the reason and the message of the condition UpgradeUnprepared. It
// returns the error itself if that is no refusal, so that the condition is unknown.
func Unprepared(name string, height int64, admitErr error) (reason string, message remedy.Advice, err error) {
	switch {
	case errors.As(admitErr, new(haltRefusal)):
		reason = ReasonHaltHeight
	case fault.Is(admitErr, fault.Config), fault.Is(admitErr, fault.Refused):
		reason = ReasonPreflight
	default:
		return "", remedy.None, admitErr
	}
	return reason, remedy.New("%s: %s", Describe(name, height), step.Advice(admitErr)), nil
}

// Describe names an upgrade in a message.
func Describe(name string, height int64) string {
	return fmt.Sprintf("upgrade %q at height %d", name, height)
}

// RecordUnprepared sets the condition UpgradeUnprepared without the lock; an empty reason clears it.
func RecordUnprepared(ctx context.Context, s *step.Session, reason string, message remedy.Advice) error {
	if !network.SetUpgradeUnprepared(s.Network.DeepCopy(), reason, message) {
		return nil
	}
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.SetUpgradeUnprepared(n, reason, message)
	})
	if fault.Is(err, fault.LockLost) {
		return nil // a run has started; the next check records it
	}
	if err != nil {
		return err
	}
	s.Network = n
	if reason != "" && reason != v1alpha1.ReasonCosmovisor {
		s.Event(ctx, network.Warning, v1alpha1.ConditionUpgradeUnprepared, message.String())
	}
	return nil
}
