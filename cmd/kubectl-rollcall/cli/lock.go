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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
	"github.com/rollcall-dev/rollcall/steps/forceunlock"
)

func (o *options) lock() *cobra.Command {
	var wait time.Duration
	var output *output
	cmd := &cobra.Command{
		Use:   "lock",
		Short: "Show the current and previous holders of the lock, or wait until it is free",
		Example: `  kubectl rollcall lock
  kubectl rollcall lock --wait 10m`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			l, err := s.Lock(n)
			if err != nil {
				return err
			}
			info, err := awaitLock(cmd.Context(), l, wait, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return output.print(cmd.OutOrStdout(), lockResult{info, callerOf(cmd)})
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for the lock to become free; the exit code is 3 if it is still held")
	alias(cmd.Flags(), "wait", "lock-wait")
	output = addOutputFlag(cmd)
	return cmd
}

// awaitLock polls the lock until no live run holds it. Without a limit it reads the lock once.
func awaitLock(ctx context.Context, l *lock.Lock, limit time.Duration, errOut io.Writer) (lock.Info, error) {
	var last lock.Standing
	p := newProgress(errOut, errOut)
	defer p.Close()
	poll := func(ctx context.Context) (err error) {
		last, err = l.Look(ctx)
		if err != nil || limit == 0 || !last.Busy() {
			return err
		}
		p.Wait("lock", steplog.WaitState{Text: last.Line()}, "waiting: "+last.Line())
		return retry.RetryableError(lockHeld(fmt.Sprint("the lock is still held after ", limit), last))
	}
	err := retry.Do(ctx, retry.WithMaxDuration(limit, retry.NewConstant(time.Second)), poll)
	return last.Info, err
}

// lockHeld returns the error for a lock that another run holds. It has only a summary; "kubectl rollcall lock"
// prints the details.
func lockHeld(summary string, s lock.Standing) error {
	cause := s.Line()
	if reason := s.Info.Holder.Reason; reason != "" {
		cause += fmt.Sprintf(", reason %q", reason)
	}
	return fault.New(fault.LockBusy, "%s", summary).Because("%s", cause).Hint("to wait: %s\nonly if that run is stuck: %s",
		remedy.AwaitLock().Of(s.Info.Namespace, s.Info.Name), remedy.ForceUnlock(s.Info.ID).Of(s.Info.Namespace, s.Info.Name))
}

// currentHolder returns lockHeld for the network's lock, or nil if the lock is free or unreadable.
func currentHolder(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, summary string) error {
	l, err := s.LockView(n)
	if err != nil {
		return nil //nolint:nilerr // the caller has the run's own error
	}
	if standing, err := l.Look(ctx); err == nil && standing.Busy() {
		return lockHeld(summary, standing)
	}
	return nil
}

// lockResult is the output of lock. Its JSON is that of the field "lock" of status.
type lockResult struct {
	lock.Info
	caller remedy.Caller
}

func (r lockResult) writeText(w io.Writer) error {
	fmt.Fprintln(w, r.caller.Render(remedy.Attach(r.String(), r.Commands())))
	if len(r.Previous) == 0 {
		return nil
	}
	t := newTable(w)
	fmt.Fprintln(t, "TOKEN\tUSER\tOPERATION\tRUN\tENDING\tENDED\tBY")
	for _, p := range r.Previous {
		ended := "-"
		if p.EndedAt != nil {
			ended = duration.HumanDuration(time.Since(p.EndedAt.Time)) + " ago"
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", p.Token, p.User, p.Operation,
			strings.TrimSpace(p.Run.Kind+" "+p.Run.Name), p.Ending, ended, p.By)
	}
	return t.Flush()
}

func (o *options) forceUnlock() *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "force-unlock ID --reason TEXT",
		Short: "Release the lock of a run that cannot continue",
		Long: `Releases the lock with the ID that "kubectl rollcall lock" shows. If the run that held the
lock is still alive, its next change is refused.`,
		Example: `  kubectl rollcall force-unlock demo-7 --reason "node lost, pod stuck in Terminating"`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, _, err := o.find(cmd, reason)
			if err != nil {
				return err
			}
			res, err := forceunlock.Step.With(forceunlock.Config{LockID: args[0]}).In(cmd.Context(), s)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), res.Message)
			return err
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why the lock is released; stored in the DeploymentLock (required)")
	return cmd
}
