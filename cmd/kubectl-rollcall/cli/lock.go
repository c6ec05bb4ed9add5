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

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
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
			d, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			l, err := d.Lock(n)
			if err != nil {
				return err
			}
			info, err := awaitLock(cmd.Context(), l, wait, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return output.print(cmd.OutOrStdout(), lockResult{info})
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for the lock to become free; the exit code is 3 if it is still held")
	output = addOutputFlag(cmd)
	return cmd
}

// awaitLock polls the lock until no live run holds it. Without a limit it reads the lock once.
func awaitLock(ctx context.Context, l *lock.Lock, limit time.Duration, errOut io.Writer) (lock.Info, error) {
	var last lock.Standing
	p := newProgress(errOut, errOut)
	defer p.close()
	poll := func(ctx context.Context) (err error) {
		last, err = l.Look(ctx)
		if err != nil || limit == 0 || !last.Busy() {
			return err
		}
		p.wait("lock", last.Line(), "waiting: "+last.Line(), "")
		return retry.RetryableError(fault.New(fault.LockBusy, "%w", &lock.BusyError{Info: last.Info, Waited: limit}))
	}
	err := retry.Do(ctx, retry.WithMaxDuration(limit, retry.NewConstant(time.Second)), poll)
	return last.Info, err
}

// lockResult is the output of lock. Its JSON is that of the field "lock" of status.
type lockResult struct{ lock.Info }

func (r lockResult) writeText(w io.Writer) error {
	fmt.Fprintln(w, r.Info)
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
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", p.Token, p.User, p.Operation, strings.TrimSpace(p.Run.Kind+" "+p.Run.Name), p.Ending, ended, p.By)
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
			d, err := o.find(cmd, reason)
			if err != nil {
				return err
			}
			res, err := forceunlock.Step.With(forceunlock.Config{LockID: args[0]}).In(cmd.Context(), d)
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
