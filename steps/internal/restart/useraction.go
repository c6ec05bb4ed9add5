package restart

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// ErrUpgradeNeedsLock ends a wait because a chain upgrade needs the network's lock.
var ErrUpgradeNeedsLock = errors.New("an upgrade needs the lock")

// AwaitUserAction waits until a manual action, such as starting a remote signer, has taken effect. action describes the
// action for the user, and checkDone is polled to detect it. If this process only resumes an interrupted operation, no
// user is watching, so checkDone is called only once.
//
// After a timeout, or if a chain upgrade needs the network's lock, the validator's operation is marked in the status as
// stalled (needing a user).
func (r *Runner) AwaitUserAction(
	ctx context.Context, ordinal int, action string, checkDone func(context.Context, *gate.PodActions) (step.PollResult, error),
) error {
	limit := step.WaitLimit{Blocks: 1, MinDuration: r.StartTimeout()}
	if r.ResumesEarlierRun {
		limit = step.WaitLimit{}
	}
	const waitingFor = "the new signer"
	err := r.WaitWithActions(ctx, waitingFor, limit, r.Timeouts.ReadyPoll,
		func(ctx context.Context, blockMonitor *step.BlockMonitor, podActions *gate.PodActions) (step.PollResult, error) {
			outcome, err := checkDone(ctx, podActions)
			keepsWaiting := !outcome.EndsWait() && (err == nil || fault.HasCode(err, fault.Transient))
			if keepsWaiting && r.IsUpgradeWaiting(ctx, blockMonitor) {
				return step.Failed(ErrUpgradeNeedsLock), nil
			}
			outcome.WaitingFor = action
			return outcome, err
		})
	if !errors.Is(err, ErrUpgradeNeedsLock) && !step.IsWaitTimeout(err, waitingFor) || ctx.Err() != nil {
		return err
	}
	name := r.session.Layout.Name(ordinal)
	advice := remedy.New("then follow it with: %s", remedy.On(transition.TraitsOf(r.PendingTransition(ordinal)).FinishingOperation, name))
	// An exit of the node need not be a fault, because a node also exits if it only lacks its signer. The advice is
	// therefore conditional.
	if r.LastCensus != nil && workload.LastExit(r.LastCensus.NodeStates.ByOrdinal[ordinal].Pod) != nil {
		advice = remedy.New("%s; if the node exits although the signer runs, %s and run %s", advice,
			remedy.FixNode.WithText("fix the pod"), remedy.Roll(name))
	}
	return step.NeedsUser(roster.Ordinals{ordinal},
		r.session.AddRemoteSignerAdvice(fault.New(fault.TimedOut, "waiting for %s", action).WithAdvice("%s", advice), []int{ordinal}))
}
