package cli

import (
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// runResult is the JSON or YAML output of an operation that is not a dry run. It identifies the run, which is the Workflow or Job that carries
// out the operation.
type runResult struct {
	Kind      string `json:"kind"` // job or workflow
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// UID also appears in the output of "kubectl rollcall history", so that a script can find the run there.
	UID string `json:"uid"`
	// Operation is that entry of the history. It is nil with --wait=false, and if the run has failed before it had the lock.
	*v1alpha1.Operation
}

func (t *target) result() runResult {
	result := runResult{Kind: t.run.Kind, Namespace: t.run.Namespace, Name: t.run.Name, UID: t.run.UID, Operation: t.record.DeepCopy()}
	if result.Operation != nil {
		result.Plan = ""
	}
	return result
}

// runAndPrintResult calls action, which plans or submits the target's operation, and prints the result in the format of --output.
func (f *operationFlags) runAndPrintResult(cmd *cobra.Command, t *target, action func() error) error {
	err := f.output.runAndPrintResult(cmd, t, isDryRun(f.values()), action)
	// If the error advises the user to repeat the command, the suggested command must keep the flags that the user has typed, such as
	// --allow-pause. A run in the cluster adds those flags to its advice itself. A plan that is computed in this process does not know all of
	// them, so they are added here.
	typedCommand := remedy.Run(f.operation.Name, f.values()).WithParameter(t.argumentName, t.argumentValue)
	return fault.MapAdvice(err, func(advice remedy.Advice) remedy.Advice { return advice.WithConsentFlagsFrom(typedCommand) })
}

// runAndPrintResult calls action. With JSON or YAML output, the text that action prints goes to standard error. If action succeeds, the JSON
// or YAML document is the plan for a dry run, and otherwise identifies the submitted Workflow or Job.
func (o *outputFlag) runAndPrintResult(cmd *cobra.Command, t *target, dryRun bool, action func() error) error {
	out := cmd.OutOrStdout()
	cmd.SetOut(o.progressWriter(cmd))
	err := action()
	o.submittedRun = new(t.result())
	switch {
	case err != nil || !o.isStructured():
		return err
	case !dryRun:
		return o.encode(out, o.submittedRun)
	case t.results.Plan == "":
		return missingResultError("plan")
	}
	var result planResult
	if err := json.Unmarshal([]byte(t.results.Plan), &result); err != nil {
		return fault.Wrap(err, "cannot decode the plan")
	}
	return o.print(out, result)
}

// failedResult is the JSON or YAML output of an operation or a plan that has failed. It shares no field with the output of a success, so that
// a script cannot mistake a failure for a success.
type failedResult struct {
	Error failureDetails `json:"error"`
}

type failureDetails struct {
	ExitCode fault.Code      `json:"exitCode"`
	Reason   string          `json:"reason"`
	Message  string          `json:"message"`
	Cause    string          `json:"cause,omitempty"`
	Next     string          `json:"next,omitempty"`
	Remedies []remedy.Remedy `json:"remedies"`
	Run      runResult       `json:"run,omitzero"`
}

// printFailure prints the error of a command that plans or submits a run, if the output format is JSON or YAML.
func printFailure(cmd *cobra.Command, w io.Writer, err error) error {
	var output *outputFlag
	if flag := cmd.Flag("output"); flag != nil {
		output, _ = flag.Value.(*outputFlag)
	}
	if output == nil || output.submittedRun == nil || !output.isStructured() {
		return nil
	}
	code, caller := fault.CodeOf(err), callerFromFlags(cmd)
	details := failureDetails{ExitCode: code, Reason: code.String(), Run: *output.submittedRun}
	details.Message, details.Cause, details.Next = fault.Describe(err).RenderParts(caller)
	details.Remedies = orEmpty(caller.Remedies(details.Reason, fault.Message(err)))
	return output.encode(w, failedResult{details})
}
