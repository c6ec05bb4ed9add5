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

// CheckJailRisk sets t.JailHeight, the height at which the chain would jail the restarted validator for downtime. It
// refuses to restart a signing validator that cannot afford to miss the blocks of a restart.
func (g *Gate) CheckJailRisk(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	if t.Pause {
		return nil // the chain pauses during this restart, so the validator misses no block
	}
	if c.Redundant(v) {
		return nil // the validator signs without this node
	}
	if v.Follower() {
		return g.checkSentry(ctx, c, v, t)
	}
	return g.checkValidator(ctx, c, v, t)
}

func (g *Gate) checkValidator(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	signs, starting := c.SignedLately(v.Identity.Address), IsStarting(v.Pod, g.RestartTime())
	recovering := mayHaveRecovered(c, v) && transition.Revertible(t) && !control.Disabled("late-deadline")
	if !signs && !starting && !recovering {
		return nil // the validator is down already, so the restart needs no deadline
	}
	blocks, err := JailBudget(ctx, g.s, c, &v)
	if err != nil {
		return err
	}
	budget := c.Lasts(blocks)
	grace := plan.Grace(g.s.Network, v.Pod, budget)
	outage := max(g.RestartTime(), grace)
	tooLateForRollback := !signs && !starting && budget < 2*outage
	if blocks < 0 || tooLateForRollback {
		return nil
	}
	need, what := outage, "a restart takes"
	if transition.Revertible(t) {
		need, what = 2*outage, "a restart and its rollback take"
	}
	returning := Returning(c, v.Pod, g.RestartTime())
	wouldSign := signs || returning
	if wouldSign && budget < need && !control.Disabled("restart-jail-risk") {
		return fault.New(fault.Refused, "a restart could get %s jailed: it may miss only %s, and %s up to %s",
			c.Title(v.Ordinal), census.Blocks(int(blocks), c.Lasts(1)), what, need.Round(time.Second)).
			Hint("%s", g.jailRiskHint(budget, grace, outage))
	}
	if _, err := g.dependentsBudget(ctx, c, v, need); err != nil {
		return err
	}
	t.JailHeight = c.Height + blocks
	return refuseUnobservedTrial(c, v.Ordinal, t, blocks)
}

// PreviewJailRisk is CheckJailRisk for a dry run. If the restart pauses the chain, the plan has already checked that
// the user allows it.
func (g *Gate) PreviewJailRisk(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	t.Pause = len(plan.Indispensable(c, roster.Ordinals{v.Ordinal})) > 0
	return g.CheckJailRisk(ctx, c, v, t)
}

// dependentsBudget returns the fewest blocks that any validator may miss whose only connection to the chain is
// through node v. The result is negative if no limit is known. It refuses an outage that would get such a validator
// jailed.
func (g *Gate) dependentsBudget(ctx context.Context, c *census.Census, v census.Validator, outage time.Duration) (least int64, _ error) {
	least = -1
	for _, o := range plan.Dependents(c, v) {
		blocks, err := JailBudget(ctx, g.s, c, c.Get(o))
		if err != nil {
			return 0, err
		}
		if blocks >= 0 && c.Lasts(blocks) < outage {
			return 0, fault.New(fault.Refused, "a restart of %s could get %s jailed", c.Title(v.Ordinal), c.Title(o)).
				Because("%s has no other connection to the quorum, and may miss only %s", c.Title(o), census.Blocks(int(blocks), c.Lasts(1))).
				Hint("%s after that validator has signed more blocks, or %s", remedy.CommandAgain, remedy.AddPeers.As("list more peers in its p2p.persistent_peers"))
		}
		if blocks >= 0 && (least < 0 || blocks < least) {
			least = blocks
		}
	}
	return least, nil
}

// Returning reports whether a validator's pod has just been recreated or restarted, and shows no fault. If left
// alone, the validator would soon sign again.
func Returning(c *census.Census, p *corev1.Pod, restartTime time.Duration) bool {
	return IsStarting(p, restartTime) && min(c.Taken.Sub(p.CreationTimestamp.Time), c.Taken.Sub(workload.Started(p))) < restartTime
}

func (g *Gate) jailRiskHint(budget, grace, outage time.Duration) remedy.Advice {
	hint := remedy.New("%s after the validator has signed more blocks; if it has missed none, lower spec.safety.restartSeconds", remedy.CommandAgain)
	if budget >= outage {
		hint = remedy.New("%s, or %s", hint, remedy.Parameter(operation.ParamNoRollback, "give up the rollback with --no-rollback"))
	}
	hint = remedy.New("%s, or %s", hint, remedy.RaiseSlashingWindow.As("raise the chain's signed_blocks_window"))
	switch {
	case grace > g.RestartTime():
		hint = remedy.New("if the node stops well within its grace period of %s, set spec.safety.restartSeconds to the time of a restart; otherwise %s", grace, hint)
	case outage == g.slowest:
		hint = remedy.New("an earlier restart of this run took that long; find out why, then %s", remedy.CommandAgain)
	}
	return hint
}

// IsStarting reports whether a pod's validator may be about to sign. A pod is ready some blocks before that.
func IsStarting(p *corev1.Pod, restartTime time.Duration) bool {
	return p != nil && workload.Trouble(p) == "" && (!workload.Ready(p) || time.Since(workload.Started(p)) < restartTime)
}

// mayHaveRecovered reports whether a validator that does not sign has a synced node, or a ready pod whose node does
// not respond. A rollback could then still prevent its jailing.
func mayHaveRecovered(c *census.Census, v census.Validator) bool {
	synced, _ := c.Synced(&v)
	return synced || v.NodeErr != nil && workload.Ready(v.Pod)
}
