package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

// repairDelay is how long add-candidate waits for the watcher's roll. It exceeds the watcher's default resync period.
const repairDelay = 30 * time.Second

// rollForCandidates deploys the pod template that add-candidate has edited under the lock with a token.
func (o *options) rollForCandidates(cmd *cobra.Command, f candidateFlags, token int64) error {
	t, err := o.namedTarget(cmd, operation.Roll, nil)
	if err != nil {
		return err
	}
	// A second roll would take the lock first, and make the watcher's workflow fail.
	if t.network.Spec.Drift.Rolls() {
		fmt.Fprintf(cmd.OutOrStdout(), "spec.drift has reconcile deploy the pod template; waiting up to %s for its roll\n", repairDelay)
		find := func() (runs.Found, error) { return o.findRun(cmd, "workflow/"+runs.RepairName(t.network.Name, token)) }
		if repair, found := awaitRoll(cmd.Context(), find); found {
			t.run = repair.Run
			fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", repair.Run, t.what)
			return t.attend(cmd, repair.Runner, runs.Watch{StartTimeout: startTimeout}, false)
		}
	}
	return t.submit(cmd, f.runner, operation.Values{
		operation.ParamAllowPause: strconv.FormatBool(f.allowPause), operation.ParamLockWait: f.lockWait.String(),
		operation.ParamReason: "mount the keys of " + fault.Names(f.request.Names),
	})
}

// awaitRoll returns the run that find reports within repairDelay, if that is a roll. There may be none: the
// watcher is optional, and does not pause a chain.
func awaitRoll(ctx context.Context, find func() (runs.Found, error)) (_ runs.Found, found bool) {
	ctx, cancel := context.WithTimeout(ctx, repairDelay)
	defer cancel()
	for {
		if run, err := find(); err == nil {
			return run, run.Operation == operation.Roll
		}
		select {
		case <-ctx.Done():
			return runs.Found{}, false
		case <-time.After(time.Second):
		}
	}
}
