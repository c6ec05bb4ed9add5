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

// watcherRollTimeout is how long add-candidate waits for the watcher to start a roll (a rolling restart). The watcher is Rollcall's optional
// Deployment that repairs drift, such as pods that do not run the current pod template. The timeout is longer than the default interval at
// which the watcher checks the network.
const watcherRollTimeout = 30 * time.Second

// rollForCandidates restarts the validators, so that they get the pod template that add-candidate has edited. lockToken is the fencing token
// of the lock that was held during the edit. Each acquisition of the lock gets a higher token, so a roll with a higher token has started after
// the edit.
func (o *globalOptions) rollForCandidates(cmd *cobra.Command, flags candidateFlags, lockToken int64) error {
	t, err := o.targetForNames(cmd, operation.Roll, nil)
	if err != nil {
		return err
	}
	// The drift policy may let the watcher start this roll itself. In that case, follow the watcher's roll. A second roll would either make
	// the watcher's roll fail on the lock, or restart every validator twice.
	if t.network.Spec.Drift.Rolls() {
		if followed, err := o.followWatcherRoll(cmd, t, lockToken, flags.lockWait); followed {
			return err
		}
	}
	return t.submit(cmd, flags.runner, operation.Values{
		operation.ParamAllowPause: strconv.FormatBool(flags.allowPause), operation.ParamLockWait: flags.lockWait.String(),
		operation.ParamReason: "mount the keys of " + fault.JoinNames(flags.request.Names),
	})
}

// followWatcherRoll follows the roll that the watcher starts after the edit, and returns its result. followed is false if there is no such
// roll: the watcher is optional, and it never starts a roll that would pause the chain. followed is also false if a roll outside Argo has
// not succeeded in time, or has left a pod outdated.
func (o *globalOptions) followWatcherRoll(cmd *cobra.Command, t *target, lockToken int64, lockWait time.Duration) (followed bool, _ error) {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	fmt.Fprintf(out, "spec.drift lets reconcile deploy the pod template; waiting up to %s for its roll\n", watcherRollTimeout)
	findWorkflow := func(name string) (runs.FoundRun, error) { return o.findRun(cmd, "workflow/"+name) }
	var workflow *runs.FoundRun
	var recordedRoll *v1alpha1.Operation
	readStatus := func() {
		if n, err := t.session.Store.Get(ctx); err == nil { // the next poll repeats a failed request
			recordedRoll = findRecordedRollAfter(n, lockToken)
		}
	}
	pollFor(ctx, watcherRollTimeout, func() bool {
		readStatus()
		workflow = findWatcherRollWorkflow(t.network.Name, lockToken, findWorkflow)
		return workflow != nil || recordedRoll != nil
	})
	switch {
	case workflow != nil:
		t.run = workflow.Run
		fmt.Fprintf(out, "%s: %s\n", t.run, t.description)
		return true, t.followRun(cmd, workflow.Runner, runs.FollowOptions{StartTimeout: workflowStartTimeout}, false)
	case recordedRoll == nil:
		return false, nil
	}
	// Without Argo, the roll runs in the watcher's own process, which has no log to follow.
	fmt.Fprintf(out, "waiting up to %s for the roll by %s to end\n", lockWait, recordedRoll.User)
	pollFor(ctx, lockWait, func() bool {
		readStatus()
		return recordedRoll == nil || recordedRoll.Phase != v1alpha1.OperationRunning
	})
	workloads, err := workload.New(t.session.Clients, t.network).List(ctx)
	if err != nil {
		return true, err
	}
	// A user may have started this roll for only some validators, so check that no pod is outdated.
	hasOutdatedPod := slices.ContainsFunc(workloads.ExpectedValidators(), func(ordinal int) bool { return workloads.ByOrdinal[ordinal].IsOutdated })
	return recordedRoll != nil && recordedRoll.Phase == v1alpha1.OperationSucceeded && !hasOutdatedPod, nil
}

// findWatcherRollWorkflow returns the Argo Workflow of a roll that the watcher has submitted after the lock was held with lockToken. It
// returns nil if there is no such Workflow.
func findWatcherRollWorkflow(networkName string, lockToken int64, findWorkflow func(string) (runs.FoundRun, error)) *runs.FoundRun {
	// The watcher names its Workflow after the lock's latest token. That token is usually lockToken, but it can be lockToken+1. The watcher
	// cannot check whether a plugin process is still alive, so it may have tried to acquire the lock, and such an attempt can consume a
	// token.
	for _, tokenInName := range []int64{lockToken, lockToken + 1} {
		if run, err := findWorkflow(runs.RepairWorkflowName(networkName, tokenInName)); err == nil && run.Operation == operation.Roll {
			return &run
		}
	}
	return nil
}

// findRecordedRollAfter returns the latest roll in the ValidatorNetwork's status whose fencing token is greater than token, or nil.
func findRecordedRollAfter(n *v1alpha1.ValidatorNetwork, token int64) *v1alpha1.Operation {
	for _, op := range network.OperationsNewestFirst(n) {
		if op.Token > token && op.Type == operation.Roll {
			return &op
		}
	}
	return nil
}

// pollFor calls done once a second, until done returns true or limit has elapsed.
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
