package cli

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/runs"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) verify() *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Call the roll: prove from signatures who is in consensus",
		Long:  "Runs the step verify-consensus in a Job, made from the CronJob verify. It needs no permission to reach the nodes.",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			return verify(cmd.Context(), d, o.network, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
}

// verifyTimeout ends only a Job that never does: the step itself gives up by the chain's
// own pace, and Ctrl-C is at hand.
const verifyTimeout = 3 * time.Hour

func verify(ctx context.Context, d *step.Session, network string, out, trouble io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	jobs := runs.Jobs{Kube: d.Clients.Kube, Namespace: d.Clients.Namespace}
	run, err := jobs.Submit(ctx, runs.Request{Name: "verify-" + rand.String(5), Template: "verify", Network: network})
	if err != nil {
		return err
	}
	defer jobs.Delete(ctx, run)
	stop := tellProgress(ctx, d, run.Pods(), out, trouble)
	end, err := jobs.Follow(ctx, run, runs.Watch{})
	stop(err == nil)
	switch {
	case ctx.Err() != nil:
		return fault.New(fault.TimedOut, "the roll call: %w", context.Cause(ctx))
	case err == nil && !end.Succeeded:
		return end.Explain("verification failed")
	}
	return err
}
