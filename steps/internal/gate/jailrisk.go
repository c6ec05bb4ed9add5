package gate

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that a restart will not get a validator jailed for downtime. The jail budget is the number of
// further blocks that a validator can miss.

// CheckJailRisk sets the transition's JailHeight, the height at which the chain would jail the restarted validator.
// It returns an error for a signing validator that cannot afford to miss the blocks of a restart.
func (g *Gate) CheckJailRisk(ctx context.Context, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	if restart.Pause {
		return nil // the chain pauses during this restart, so the validator misses no block
	}
	if observed.IsDownButCovered(validator) {
		return nil // this chain node is down, and its validator signs through another node
	}
	g.expectLastStart(ctx, observed, validator.Pod)
	if validator.IsFollower() { // a non-validator node, such as a sentry
		return g.checkFollowerJailRisk(ctx, observed, validator, restart)
	}
	if refusal := g.earlierJailRefusal(observed, validator); refusal != nil {
		return refusal
	}
	err := g.checkValidatorJailRisk(ctx, observed, validator, restart)
	g.rememberJailRefusal(observed, validator, err)
	return err
}

// earlierJailRefusal returns this run's earlier refusal to restart a validator, if that refusal still applies.
//
// Suppose that the run refused to restart validator-2 because its jail budget was too small, and that validator-2 then
// stops signing. A new check would pass, because a validator that is down may always restart. But the outage might be
// brief, and it has made the budget even smaller. So the earlier refusal stays in force, unless the pod shows a startup
// problem. For a validator that signs, the result is nil, and the caller checks again.
func (g *Gate) earlierJailRefusal(observed *census.Census, validator census.Validator) error {
	if validator.Pod == nil || validator.SetEntry == nil {
		return nil
	}
	if workload.StartupProblem(validator.Pod) != "" || observed.SignedRecently(validator.Identity.Address) {
		return nil
	}
	return g.jailRefusals[validator.Pod.UID]
}

// rememberJailRefusal stores the result of a signing validator's jail check for earlierJailRefusal.
func (g *Gate) rememberJailRefusal(observed *census.Census, validator census.Validator, result error) {
	isConclusive := result == nil || fault.HasCode(result, fault.Refused)
	if !isConclusive || validator.Pod == nil || !observed.SignedRecently(validator.Identity.Address) {
		return
	}
	if g.jailRefusals == nil {
		g.jailRefusals = map[types.UID]error{}
	}
	g.jailRefusals[validator.Pod.UID] = result
}

func (g *Gate) checkValidatorJailRisk(ctx context.Context, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	isSigning := observed.SignedRecently(validator.Identity.Address) || isJoining(observed, &validator)
	starting := IsStarting(validator.Pod, g.RestartTime())
	recovering := mightHaveRecovered(observed, validator) && transition.CanRollBack(restart) && !guardswitch.DisabledByTest("late-deadline")
	if !isSigning && !starting && !recovering {
		return nil // the validator is down already, so the restart needs no deadline
	}
	blocks, err := JailBudget(ctx, g.session, observed, &validator)
	if err != nil {
		return err
	}
	timeUntilJailed := observed.DurationOfBlocks(blocks)
	grace := plan.RestartGracePeriod(g.session.Network, validator.Pod, timeUntilJailed)
	outage := max(g.RestartTime(), grace)
	// JailHeight is the deadline by which a failed restart is rolled back. A validator that is neither signing nor
	// starting gets that deadline only if there is time for a restart and a rollback.
	tooLateForRollback := !isSigning && !starting && timeUntilJailed < 2*outage
	if blocks < 0 || tooLateForRollback {
		return nil
	}
	neededTime, neededFor := outage, "a restart takes"
	if transition.CanRollBack(restart) {
		neededTime, neededFor = 2*outage, "a restart and its rollback take"
	}
	wouldSign := isSigning || IsFreshlyRestarted(observed, validator.Pod, g.RestartTime()) || starting && awaitsFirstContainerRestart(validator.Pod)
	if wouldSign && timeUntilJailed < neededTime && !guardswitch.DisabledByTest("restart-jail-risk") {
		return fault.New(fault.Refused, "a restart could get %s jailed: it may miss only %s, and %s up to %s",
			observed.DisplayName(validator.Ordinal), census.FormatBlocks(int(blocks), observed.DurationOfBlocks(1)),
			neededFor, neededTime.Round(time.Second)).
			WithAdvice("%s", g.jailRiskAdvice(timeUntilJailed, grace, outage))
	}
	if _, err := g.dependentsJailBudget(ctx, observed, validator, neededTime); err != nil {
		return err
	}
	restart.JailHeight = observed.Height + blocks
	return checkRollbackObservable(observed, validator.Ordinal, restart, blocks)
}

// PreviewJailRisk is like CheckJailRisk, for a dry run. If the chain has no quorum without the validator, the restart
// is treated as one that pauses the chain. The caller must already have checked that the user allows such a pause.
func (g *Gate) PreviewJailRisk(ctx context.Context, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	restart.Pause = len(plan.NeededForQuorum(observed, roster.Ordinals{validator.Ordinal})) > 0
	return g.CheckJailRisk(ctx, observed, validator, restart)
}

// dependentsJailBudget returns the smallest jail budget among a node's dependents: the validators that reach the
// chain only through that node. The result is negative if no budget is known. It returns an error if the outage would
// get a dependent jailed.
func (g *Gate) dependentsJailBudget(
	ctx context.Context, observed *census.Census, validator census.Validator, outage time.Duration,
) (smallest int64, _ error) {
	smallest = -1
	for _, ordinal := range plan.ValidatorsDependingOn(observed, validator) {
		blocks, err := JailBudget(ctx, g.session, observed, observed.Get(ordinal))
		if err != nil {
			return 0, err
		}
		if blocks >= 0 && observed.DurationOfBlocks(blocks) < outage {
			return 0, fault.New(fault.Refused, "a restart of %s could get %s jailed",
				observed.DisplayName(validator.Ordinal), observed.DisplayName(ordinal)).
				Because("%s has no other connection to the quorum, and may miss only %s",
					observed.DisplayName(ordinal), census.FormatBlocks(int(blocks), observed.DurationOfBlocks(1))).
				WithAdvice("%s after that validator has signed more blocks, or %s", remedy.RunCommandAgain,
					remedy.AddPeers.WithText("list more peers in its p2p.persistent_peers"))
		}
		if blocks >= 0 && (smallest < 0 || blocks < smallest) {
			smallest = blocks
		}
	}
	return smallest, nil
}

// IsFreshlyRestarted reports whether a validator's pod has just been recreated or restarted, and shows no fault. If left
// alone, the validator would soon sign again.
func IsFreshlyRestarted(observed *census.Census, pod *corev1.Pod, restartTime time.Duration) bool {
	return IsStarting(pod, restartTime) &&
		min(observed.TakenAt.Sub(pod.CreationTimestamp.Time), observed.TakenAt.Sub(workload.StartedAt(pod))) < restartTime
}

// awaitsFirstContainerRestart reports whether a pod's container has exited for the first time, and does not run again
// yet. The kubelet restarts it without a back-off.
func awaitsFirstContainerRestart(pod *corev1.Pod) bool {
	return workload.StartedAt(pod).IsZero() && ExitCount(pod) == 1
}

// jailRiskAdvice returns the advice for a restart that is refused because of the risk of jailing. outage is the
// expected downtime of one restart, and grace is the pod's termination grace period.
func (g *Gate) jailRiskAdvice(timeUntilJailed, grace, outage time.Duration) remedy.Advice {
	advice := remedy.New("%s after the validator has signed more blocks; if it has missed none, lower spec.safety.restartSeconds",
		remedy.RunCommandAgain)
	if timeUntilJailed >= outage {
		advice = remedy.New("%s, or %s", advice, remedy.SetParameterTask(operation.ParamNoRollback, "give up the rollback with --no-rollback"))
	}
	advice = remedy.New("%s, or %s", advice, remedy.RaiseSlashingWindow.WithText("raise the chain's signed_blocks_window"))
	switch {
	case grace > g.RestartTime():
		advice = remedy.New("if the node stops well within its grace period of %s, set spec.safety.restartSeconds to the time of a restart; otherwise %s",
			grace, advice)
	case outage == g.slowestRestart:
		advice = remedy.New("%s; or %s", g.slowRestartAdvice, remedy.RaiseSlashingWindow.WithText("raise the chain's signed_blocks_window"))
	}
	return advice
}

// IsStarting reports whether a pod's validator might be about to sign. That is so if the pod shows no startup problem,
// and is either not ready yet or has started less than restartTime ago. A ready pod can still count as starting,
// because a pod becomes ready some blocks before its validator signs.
func IsStarting(pod *corev1.Pod, restartTime time.Duration) bool {
	return pod != nil && workload.StartupProblem(pod) == "" && (!workload.IsReady(pod) || time.Since(workload.StartedAt(pod)) < restartTime)
}

// mightHaveRecovered reports whether a validator that has not signed recently might be working again: its node is synced,
// or its pod is ready although the node does not respond. Its restart then needs a jail deadline too, because a timely
// rollback could still prevent the jailing.
func mightHaveRecovered(observed *census.Census, validator census.Validator) bool {
	synced, _ := observed.IsSynced(&validator)
	return synced || validator.NodeErr != nil && workload.IsReady(validator.Pod)
}
