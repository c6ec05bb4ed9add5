package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// repairDelay is how long add-candidate waits for Rollcall's watcher to start a roll (a rolling restart) as a drift
// repair. It exceeds the watcher's default resync period.
const repairDelay = 30 * time.Second

// rollForCandidates restarts the validators with the pod template that add-candidate has edited. token is the
// fencing token of the lock that was held during the edit.
func (o *options) rollForCandidates(cmd *cobra.Command, f candidateFlags, token int64) error {
	t, err := o.namedTarget(cmd, operation.Roll, nil)
	if err != nil {
		return err
	}
	// If the watcher starts a roll too, a second roll would make it fail on the lock, or restart every validator again.
	if t.network.Spec.Drift.Rolls() {
		if followed, err := o.followRepair(cmd, t, token, f.lockWait); followed {
			return err
		}
	}
	return t.submit(cmd, f.runner, operation.Values{
		operation.ParamAllowPause: strconv.FormatBool(f.allowPause), operation.ParamLockWait: f.lockWait.String(),
		operation.ParamReason: "mount the keys of " + fault.Names(f.request.Names),
	})
}

// followRepair follows the roll that the watcher starts after the edit, and returns its result. followed is false if
// there is no such roll: the watcher is optional, and it never starts a roll that would pause the chain.
func (o *options) followRepair(cmd *cobra.Command, t *target, token int64, lockWait time.Duration) (followed bool, _ error) {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	fmt.Fprintf(out, "spec.drift lets reconcile deploy the pod template; waiting up to %s for its roll\n", repairDelay)
	find := func(name string) (runs.Found, error) { return o.findRun(cmd, "workflow/"+name) }
	var workflow *runs.Found
	var recorded *v1alpha1.Operation
	readStatus := func() {
		if n, err := t.session.Store.Get(ctx); err == nil { // the next poll repeats a failed request
			recorded = rollAfter(n, token)
		}
	}
	pollFor(ctx, repairDelay, func() bool {
		readStatus()
		workflow = rollWorkflow(t.network.Name, token, find)
		return workflow != nil || recorded != nil
	})
	switch {
	case workflow != nil:
		t.run = workflow.Run
		fmt.Fprintf(out, "%s: %s\n", t.run, t.what)
		return true, t.followRun(cmd, workflow.Runner, runs.Watch{StartTimeout: startTimeout}, false)
	case recorded == nil:
		return false, nil
	}
	// Without Argo, the roll runs in the watcher's own process, which has no log to follow.
	fmt.Fprintf(out, "waiting up to %s for the roll by %s to end\n", lockWait, recorded.User)
	pollFor(ctx, lockWait, func() bool {
		readStatus()
		return recorded == nil || recorded.Phase != v1alpha1.OperationRunning
	})
	units, err := workload.New(t.session.Clients, t.network).List(ctx)
	if err != nil {
		return true, err
	}
	// A user may have started this roll for only some validators, so check that no pod is outdated.
	outdated := slices.ContainsFunc(units.Asked(), func(o int) bool { return units.Each[o].Old })
	return recorded != nil && recorded.Phase == v1alpha1.OperationSucceeded && !outdated, nil
}

// rollWorkflow returns the Workflow of the roll that the watcher has submitted after the given fencing token, or
// nil.
func rollWorkflow(name string, token int64, find func(string) (runs.Found, error)) *runs.Found {
	// The Workflow's name contains a token. The watcher cannot check whether a plugin process still holds the lock, so
	// it may have consumed the next token in an attempt to acquire that lock.
	for _, after := range []int64{token, token + 1} {
		if run, err := find(runs.RepairName(name, after)); err == nil && run.Operation == operation.Roll {
			return &run
		}
	}
	return nil
}

// rollAfter returns the latest recorded roll with a fencing token above the given token, or nil.
func rollAfter(n *v1alpha1.ValidatorNetwork, token int64) *v1alpha1.Operation {
	for _, op := range network.Operations(n) {
		if op.Token > token && op.Type == operation.Roll {
			return &op
		}
	}
	return nil
}

// pollFor calls done once a second, until it returns true or the time is over.
func pollFor(ctx context.Context, limit time.Duration, done func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !done() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}
