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
var ErrYields = errors.New("an upgrade needs the lock")

// AwaitUserAction waits until a manual action, such as starting a remote signer, has taken effect. action describes the
// action for the user, and checkDone is polled to detect it. If the operation was left by an earlier run, no user is
// watching, so checkDone is called only once.
//
// After a timeout, or if a chain upgrade needs the network's lock, the validator's operation is marked in the status as
// stalled (needing a user).
func (r *Runner) AwaitUser(
	ctx context.Context, ordinal int, action string, checkDone func(context.Context, *gate.Effects) (step.Outcome, error),
) error {
	limit := step.Limit{Blocks: 1, Floor: r.Patience.ReadyTimeout}
	if r.Inherited {
		limit = step.Limit{}
	}
	const waitingFor = "the new signer"
	err := r.Await(ctx, waitingFor, limit, r.Patience.ReadyPoll,
		func(ctx context.Context, pulse *step.Pulse, effects *gate.Effects) (step.Outcome, error) {
			outcome, err := checkDone(ctx, effects)
			keepsWaiting := !outcome.Ends() && (err == nil || fault.Is(err, fault.Transient))
			if keepsWaiting && r.UpgradeWaits(ctx, pulse) {
				return step.Failed(ErrYields), nil
			}
			outcome.Waiting = action
			return outcome, err
		})
	if !errors.Is(err, ErrYields) && !step.Expired(err, waitingFor) || ctx.Err() != nil {
		return err
	}
	name := r.s.Order.Name(ordinal)
	advice := remedy.New("then follow it with: %s", remedy.On(transition.Of(r.Pending(ordinal)).Finisher, name))
	if r.Last != nil && workload.LastExit(r.Last.Units.Each[ordinal].Pod) != nil { // a node also exits if it only lacks its signer
		advice = remedy.New("%s; if the node exits although the signer runs, %s and run %s", advice,
			remedy.FixNode.As("fix the pod"), remedy.Roll(name))
	}
	return r.Stall(ctx, roster.Ordinals{ordinal},
		r.s.AskForSigners(fault.New(fault.TimedOut, "waiting for %s", action).Hint("%s", advice), []int{ordinal}))
}
