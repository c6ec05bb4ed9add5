package cli

import (
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// runResult is the JSON or YAML output of an operation that is not a dry run.
type runResult struct {
	Kind      string `json:"kind"` // job or workflow
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// UID is also in the run's entry of the history.
	UID string `json:"uid"`
}

// report calls act, which plans or submits the target's operation, and prints the result that
// --output selects.
func (f *runFlags) report(cmd *cobra.Command, t *target, act func() error) error {
	err := f.output.report(cmd, t, isDryRun(f.values()), act)
	// Advice to repeat the command must keep the flags that the user has typed, such as --allow-pause. A run in the
	// cluster adds them to its advice, but a plan that is made in this process does not have all of them.
	typed := remedy.Run(f.operation.Name, f.values()).With(t.parameter, t.value)
	return fault.MapHints(err, func(hint remedy.Advice) remedy.Advice { return hint.Continuing(typed) })
}

// report calls act. With JSON or YAML output, the text that act prints goes to standard error. After a success,
// report then prints the plan of a dry run, or else the submitted Workflow or Job.
func (o *output) report(cmd *cobra.Command, t *target, dryRun bool, act func() error) error {
	out := cmd.OutOrStdout()
	cmd.SetOut(o.progress(cmd))
	err := act()
	o.run = &t.run
	switch {
	case err != nil || !o.structured():
		return err
	case !dryRun:
		return o.encode(out, runResult{t.run.Kind, t.run.Namespace, t.run.Name, t.run.UID})
	case t.results.Plan == "":
		return missingResult("plan")
	}
	var result planResult
	if err := json.Unmarshal([]byte(t.results.Plan), &result); err != nil {
		return fault.Wrap(err, "cannot decode the plan")
	}
	return o.print(out, result)
}

// failedResult is the JSON or YAML output of an operation or a plan that has failed. It shares no field
// with the output of a success, so that a script cannot mistake it for one.
type failedResult struct {
	Error failure `json:"error"`
}

type failure struct {
	ExitCode fault.Code      `json:"exitCode"`
	Reason   string          `json:"reason"`
	Message  string          `json:"message"`
	Cause    string          `json:"cause,omitempty"`
	Next     string          `json:"next,omitempty"`
	Remedies []remedy.Remedy `json:"remedies"`
	Run      runResult       `json:"run,omitzero"`
}

// printFailure prints the error of a command that plans or submits a run, if its output is structured.
func printFailure(cmd *cobra.Command, w io.Writer, err error) error {
	var o *output
	if flag := cmd.Flag("output"); flag != nil {
		o, _ = flag.Value.(*output)
	}
	if o == nil || o.run == nil || !o.structured() {
		return nil
	}
	code, to := fault.CodeOf(err), callerOf(cmd)
	f := failure{ExitCode: code, Reason: code.String(), Run: runResult{o.run.Kind, o.run.Namespace, o.run.Name, o.run.UID}}
	f.Message, f.Cause, f.Next = fault.Describe(err).For(to)
	f.Remedies = orEmpty(to.Remedies(f.Reason, fault.Message(err)))
	return o.encode(w, failedResult{f})
}
