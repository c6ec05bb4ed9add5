package cli

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/verifyconsensus"
)

func (o *globalOptions) verifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify from block signatures which validators are in consensus",
		Long: `Runs the step verify-consensus in a Job, which is created from the CronJob verify. You
need no permission to reach the nodes. The exit code is that of the step.`,
		Args: cobra.NoArgs,
	}
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		session, err := o.connect(cmd, "")
		if err != nil {
			return err
		}
		report, err := runVerifyJob(cmd.Context(), session, callerFromFlags(cmd), o.network, output.progressWriter(cmd), cmd.ErrOrStderr())
		switch {
		case err != nil || !output.isStructured(): // with text output, the Job's log has already shown the result
			return err
		case report == nil:
			return missingResultError("verification report")
		}
		return output.print(cmd.OutOrStdout(), verifyResult{*report})
	}
	return cmd
}

// verifyResult is the output of verify.
type verifyResult struct{ verifyconsensus.Report }

func (r verifyResult) writeText(w io.Writer) error { return r.Write(w) }

// verifyTimeout is long, because it only has to end a Job that hangs. The Job has its own timeout, which depends on the chain's block time.
const verifyTimeout = 3 * time.Hour

// runVerifyJob runs the verification Job and prints its log. The returned report is nil if the log does not contain a report.
func runVerifyJob(
	ctx context.Context, s *step.Session, caller remedy.Caller, networkName string, out, errOut io.Writer,
) (*verifyconsensus.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	jobs := runs.Jobs{Kube: s.Clients.Kube, Namespace: s.Clients.Namespace}
	run, err := jobs.Submit(ctx, runs.Request{Name: "verify-" + rand.String(5), Template: "verify", Network: networkName})
	if err != nil {
		return nil, err
	}
	defer jobs.Delete(ctx, run)
	logs := followLogs(ctx, s, newLogPrinter(caller, out, errOut, false /* brief */), run.PodSelector())
	outcome, err := jobs.Follow(ctx, run, runs.FollowOptions{DeleteIfNotStarted: true, OnWaiting: logs.printWaitReason})
	results := logs.stop(err == nil)
	switch {
	case ctx.Err() != nil:
		return nil, fault.New(fault.TimedOut, "verification did not finish").Because("%w", context.Cause(ctx))
	case err != nil:
		return nil, err
	case !outcome.Succeeded:
		return nil, outcome.AsError("verification failed")
	case results.Verification == nil:
		return nil, nil
	}
	report := &verifyconsensus.Report{}
	if err := json.Unmarshal(*results.Verification, report); err != nil {
		return nil, fault.Wrap(err, "cannot decode the verification report")
	}
	return report, nil
}
