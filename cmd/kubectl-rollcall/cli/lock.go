package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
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
	cmd := &cobra.Command{
		Use:   "lock",
		Short: "Show who holds the network's lock, and who held it before; or wait until it is free",
		Args:  cobra.NoArgs,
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
			return writeLock(cmd.OutOrStdout(), info)
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait at most so long until nobody holds the lock; exit code 3 when somebody still does")
	return cmd
}

// awaitLock looks at the lock until no run needs it. Without a limit it looks once.
func awaitLock(ctx context.Context, l *lock.Lock, limit time.Duration, progress io.Writer) (lock.Info, error) {
	var last lock.Standing
	said := ""
	look := func(ctx context.Context) (err error) {
		last, err = l.Look(ctx)
		if err != nil || limit == 0 || !last.Busy() {
			return err
		}
		if now := last.Line(); now != said {
			said = now
			fmt.Fprintln(progress, "waiting:", now)
		}
		return retry.RetryableError(fault.New(fault.LockBusy, "%w", &lock.BusyError{Info: last.Info, Waited: limit}))
	}
	err := retry.Do(ctx, retry.WithMaxDuration(limit, retry.NewConstant(time.Second)), look)
	return last.Info, err
}

func writeLock(w io.Writer, i lock.Info) error {
	fmt.Fprintln(w, i)
	if len(i.Previous) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "TOKEN\tUSER\tOPERATION\tRUN\tENDING\tENDED\tBY")
	for _, p := range i.Previous {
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
		Use:     "force-unlock ID --reason TEXT",
		Short:   "Break the lock of a run that can't go on; its next effect is refused",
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
	cmd.Flags().StringVar(&reason, "reason", "", "why; it is kept in the lock (required)")
	return cmd
}
