package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sethvargo/go-retry"
	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
	"github.com/rollcall-dev/rollcall/steps/forceunlock"
)

// lockCommand returns the command "lock". Each network has one lock, which lets only one run (the Workflow or Job of an operation) change the
// network at a time.
func (o *globalOptions) lockCommand() *cobra.Command {
	var wait time.Duration
	var output *outputFlag
	cmd := &cobra.Command{
		Use:   "lock",
		Short: "Show the current and previous holders of the lock, or wait until it is free",
		Example: `  kubectl rollcall lock
  kubectl rollcall lock --wait 10m`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			session, validatorNetwork, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			networkLock, err := session.NewLock(validatorNetwork)
			if err != nil {
				return err
			}
			info, err := awaitLock(cmd.Context(), networkLock, wait, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return output.print(cmd.OutOrStdout(), lockResult{info, callerFromFlags(cmd)})
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for the lock to become free; the exit code is 3 if it is still held")
	addFlagAlias(cmd.Flags(), "wait", "lock-wait")
	output = addOutputFlag(cmd)
	return cmd
}

// awaitLock polls the lock until no running Workflow or Job holds it, for at most limit. If limit is 0, it reads the lock once.
func awaitLock(ctx context.Context, networkLock *lock.Lock, limit time.Duration, errOut io.Writer) (lock.Info, error) {
	var state lock.HolderState
	progress := newProgress(errOut, errOut)
	defer progress.Close()
	poll := func(ctx context.Context) (err error) {
		state, err = networkLock.InspectHolder(ctx)
		if err != nil || limit == 0 || !state.IsBusy() {
			return err
		}
		progress.ShowWait("lock", steplog.WaitState{Text: state.Summary()}, "waiting: "+state.Summary())
		return retry.RetryableError(lockHeldError(fmt.Sprint("the lock is still held after ", limit), state))
	}
	err := backoff.Retry(ctx, backoff.Within(limit, retry.NewConstant(time.Second)), poll)
	return state.Info, err
}

// lockHeldError returns the error for a lock that another run holds. The error describes the holder in one line; "kubectl rollcall lock"
// prints the details.
func lockHeldError(summary string, state lock.HolderState) error {
	cause := state.Summary()
	if reason := state.Info.Holder.Reason; reason != "" {
		cause += fmt.Sprintf(", reason %q", reason)
	}
	return fault.New(fault.LockBusy, "%s", summary).Because("%s", cause).WithAdvice("to wait: %s\nonly if that run is stuck: %s",
		remedy.AwaitLock().ForNetwork(state.Info.Namespace, state.Info.Name),
		remedy.ForceUnlock(state.Info.ID).ForNetwork(state.Info.Namespace, state.Info.Name))
}

// errorIfLockHeld returns a lockHeldError if a run holds the network's lock. It returns nil if the lock is free or cannot be read.
func errorIfLockHeld(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, summary string) error {
	networkLock, err := s.NewReadOnlyLock(n)
	if err != nil {
		return nil //nolint:nilerr // the caller then reports the run's own error
	}
	if state, err := networkLock.InspectHolder(ctx); err == nil && state.IsBusy() {
		return lockHeldError(summary, state)
	}
	return nil
}

// lockResult is the output of the command lock. Its JSON form equals the field "lock" in the output of the command status.
type lockResult struct {
	lock.Info
	caller remedy.Caller
}

func (r lockResult) writeText(w io.Writer) error {
	fmt.Fprintln(w, r.caller.Render(remedy.RestoreAdvice(r.String(), r.Commands())))
	if len(r.Previous) == 0 {
		return nil
	}
	table := newTable(w)
	fmt.Fprintln(table, "TOKEN\tUSER\tOPERATION\tRUN\tENDING\tENDED\tBY")
	for _, holder := range r.Previous {
		ended := "-"
		if holder.EndedAt != nil {
			ended = duration.HumanDuration(time.Since(holder.EndedAt.Time)) + " ago"
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", holder.Token, holder.User, holder.Operation,
			strings.TrimSpace(holder.Run.Kind+" "+holder.Run.Name), holder.Ending, ended, holder.By)
	}
	return table.Flush()
}

func (o *globalOptions) forceUnlockCommand() *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "force-unlock ID --reason TEXT",
		Short: "Release the lock of a run that cannot continue",
		Long: `Releases the lock with the ID that "kubectl rollcall lock" shows. If the run that held the
lock is still alive, its next change is refused.`,
		Example: `  kubectl rollcall force-unlock demo-7 --reason "node lost, pod stuck in Terminating"`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			session, _, err := o.loadNetworkWithReason(cmd, reason)
			if err != nil {
				return err
			}
			stepResult, err := forceunlock.Step.With(forceunlock.Config{LockID: args[0]}).In(cmd.Context(), session)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), stepResult.Message)
			return err
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why the lock is released; stored in the DeploymentLock (required)")
	return cmd
}
