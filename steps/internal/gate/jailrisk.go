package gate

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that a restart will not get a validator jailed for downtime. The jail budget is the number of
// further blocks that a validator may miss. A transition is the record of a restart in the ValidatorNetwork's status,
// and a census is the observed state of the pods and the chain.

// CheckJailRisk sets the transition's JailHeight, the height at which the chain would jail the restarted validator.
// It returns an error for a signing validator that cannot afford to miss the blocks of a restart.
func (g *Gate) CheckJailRisk(ctx context.Context, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	if restart.Pause {
		return nil // the chain pauses during this restart, so the validator misses no block
	}
	if observed.Redundant(validator) {
		return nil // the validator signs without this node
	}
	if validator.Follower() {
		return g.checkSentry(ctx, observed, validator, restart)
	}
	return g.checkValidator(ctx, observed, validator, restart)
}

func (g *Gate) checkValidator(ctx context.Context, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	isSigning, starting := observed.SignedLately(validator.Identity.Address), IsStarting(validator.Pod, g.RestartTime())
	recovering := mayHaveRecovered(observed, validator) && transition.Revertible(restart) && !control.Disabled("late-deadline")
	if !isSigning && !starting && !recovering {
		return nil // the validator is down already, so the restart needs no deadline
	}
	blocks, err := JailBudget(ctx, g.s, observed, &validator)
	if err != nil {
		return err
	}
	timeUntilJailed := observed.Lasts(blocks)
	grace := plan.Grace(g.s.Network, validator.Pod, timeUntilJailed)
	outage := max(g.RestartTime(), grace)
	tooLateForRollback := !isSigning && !starting && timeUntilJailed < 2*outage
	if blocks < 0 || tooLateForRollback {
		return nil
	}
	neededTime, neededFor := outage, "a restart takes"
	if transition.Revertible(restart) {
		neededTime, neededFor = 2*outage, "a restart and its rollback take"
	}
	justRestarted := Returning(observed, validator.Pod, g.RestartTime())
	wouldSign := isSigning || justRestarted
	if wouldSign && timeUntilJailed < neededTime && !control.Disabled("restart-jail-risk") {
		return fault.New(fault.Refused, "a restart could get %s jailed: it may miss only %s, and %s up to %s",
			observed.Title(validator.Ordinal), census.Blocks(int(blocks), observed.Lasts(1)),
			neededFor, neededTime.Round(time.Second)).
			Hint("%s", g.jailRiskHint(timeUntilJailed, grace, outage))
	}
	if _, err := g.dependentsBudget(ctx, observed, validator, neededTime); err != nil {
		return err
	}
	restart.JailHeight = observed.Height + blocks
	return refuseUnobservedTrial(observed, validator.Ordinal, restart, blocks)
}

// PreviewJailRisk is like CheckJailRisk, for a dry run. If the chain has no quorum without the validator, it assumes
// that the user has allowed a pause of the chain, which the caller has already checked.
func (g *Gate) PreviewJailRisk(ctx context.Context, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	restart.Pause = len(plan.Indispensable(observed, roster.Ordinals{validator.Ordinal})) > 0
	return g.CheckJailRisk(ctx, observed, validator, restart)
}

// dependentsJailBudget returns the smallest jail budget among a node's dependents: the validators that reach the
// chain only through that node. The result is negative if no budget is known. It returns an error if the outage would
// get a dependent jailed.
func (g *Gate) dependentsBudget(
	ctx context.Context, observed *census.Census, validator census.Validator, outage time.Duration,
) (smallest int64, _ error) {
	smallest = -1
	for _, ordinal := range plan.Dependents(observed, validator) {
		blocks, err := JailBudget(ctx, g.s, observed, observed.Get(ordinal))
		if err != nil {
			return 0, err
		}
		if blocks >= 0 && observed.Lasts(blocks) < outage {
			return 0, fault.New(fault.Refused, "a restart of %s could get %s jailed",
				observed.Title(validator.Ordinal), observed.Title(ordinal)).
				Because("%s has no other connection to the quorum, and may miss only %s",
					observed.Title(ordinal), census.Blocks(int(blocks), observed.Lasts(1))).
				Hint("%s after that validator has signed more blocks, or %s", remedy.CommandAgain,
					remedy.AddPeers.As("list more peers in its p2p.persistent_peers"))
		}
		if blocks >= 0 && (smallest < 0 || blocks < smallest) {
			smallest = blocks
		}
	}
	return smallest, nil
}

// IsFreshlyRestarted reports whether a validator's pod has just been recreated or restarted, and shows no fault. If left
// alone, the validator would soon sign again.
func Returning(observed *census.Census, pod *corev1.Pod, restartTime time.Duration) bool {
	return IsStarting(pod, restartTime) &&
		min(observed.Taken.Sub(pod.CreationTimestamp.Time), observed.Taken.Sub(workload.Started(pod))) < restartTime
}

func (g *Gate) jailRiskHint(budget, grace, outage time.Duration) remedy.Advice {
	advice := remedy.New("%s after the validator has signed more blocks; if it has missed none, lower spec.safety.restartSeconds",
		remedy.CommandAgain)
	if budget >= outage {
		advice = remedy.New("%s, or %s", advice, remedy.Parameter(operation.ParamNoRollback, "give up the rollback with --no-rollback"))
	}
	advice = remedy.New("%s, or %s", advice, remedy.RaiseSlashingWindow.As("raise the chain's signed_blocks_window"))
	switch {
	case grace > g.RestartTime():
		advice = remedy.New("if the node stops well within its grace period of %s, set spec.safety.restartSeconds to the time of a restart; otherwise %s",
			grace, advice)
	case outage == g.slowest:
		advice = remedy.New("an earlier restart of this run took that long; find out why, then %s", remedy.CommandAgain)
	}
	return advice
}

// IsStarting reports whether a pod's validator may be about to sign. A pod is ready some blocks before that.
func IsStarting(pod *corev1.Pod, restartTime time.Duration) bool {
	return pod != nil && workload.Trouble(pod) == "" && (!workload.Ready(pod) || time.Since(workload.Started(pod)) < restartTime)
}

// mayHaveRecovered reports whether a validator that does not sign has a synced node, or a ready pod whose node does
// not respond. A rollback could then still prevent its jailing.
func mayHaveRecovered(observed *census.Census, validator census.Validator) bool {
	synced, _ := observed.Synced(&validator)
	return synced || validator.NodeErr != nil && workload.Ready(validator.Pod)
}
