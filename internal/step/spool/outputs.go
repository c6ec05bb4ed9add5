package spool

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// This file turns the steps' results into the output parameters of the pod's template.

// The output parameters. Each is a file of that name.
const (
	resultOutput = "result" // "succeeded", or the cause of the failure
	proofOutput  = "proof"  // one sentence that states what the steps have verified
	// ReportOutput is a Report in JSON.
	ReportOutput = "report"
)

// VerificationStep is the step whose result becomes the pod's proof. In a pod without this step, the last step's result
// is used.
const VerificationStep = "verify-consensus"

// Report is the result of a run as data: its entry of the history, and the error of the step that has failed.
type Report struct {
	v1alpha1.Operation
	DryRun bool                 `json:"dryRun,omitempty"`
	Error  *termination.Message `json:"error,omitempty"`
}

// RecordOperation stores the run's entry of the history for the report.
func (d Dir) RecordOperation(op v1alpha1.Operation, dryRun bool) error {
	op.Plan = ""
	return d.writeJSON(operationFile, Report{Operation: op, DryRun: dryRun})
}

// RecordFailure stores the error of the step that has failed.
func (d Dir) RecordFailure(failure termination.Message) error {
	return d.writeJSON(failureFile, Report{Error: &failure})
}

func (d Dir) writeJSON(name string, report Report) error {
	if d == "" {
		return nil
	}
	text, err := json.Marshal(report)
	if err != nil {
		return err
	}
	// Argo would take double braces, which occur only inside strings, for the start of a tag.
	return os.WriteFile(d.path(name), []byte(strings.ReplaceAll(string(text), "{{", `\u007b\u007b`)), 0o644)
}

func (d Dir) readJSON(name string) (report Report) {
	if text, err := os.ReadFile(d.path(name)); err == nil && json.Unmarshal(text, &report) != nil {
		return Report{} // the step was killed while it wrote the file
	}
	return report
}

// Conclude writes the output parameters after the steps have ended. Report.Error is nil only if every step has recorded its success.
func (d Dir) Conclude(steps []string) (Report, error) {
	report := d.readJSON(operationFile)
	report.Error = d.readJSON(failureFile).Error
	var proof []byte
	for _, step := range steps {
		result, _ := os.ReadFile(d.path(stepPrefix + step)) // absent if the step has never started
		if len(result) == 0 && report.Error == nil {
			report.Error = new(termination.FailureMessage(step, fault.New(fault.Transient, "step %s ended without a result", step).
				Because("its container was probably killed, or could not start").WithAdvice("submit the operation again to resume it")))
		}
		if step == VerificationStep || !slices.Contains(steps, VerificationStep) {
			proof = result
		}
	}
	result := "succeeded"
	if failure := report.Error; failure != nil {
		result, proof = failure.Text, []byte("none")
		report.Phase, report.Message = v1alpha1.OperationFailed, failure.Text
		report.Failure = cmp.Or(report.Failure, &v1alpha1.Failure{Token: report.Token, Reason: failure.Reason})
	} else if report.Phase == "" {
		report.Phase, report.Message = v1alpha1.OperationSucceeded, strings.TrimSpace(string(proof))
	}
	return report, errors.Join(
		os.WriteFile(d.path(resultOutput), []byte(operation.EscapeArgoTags(result)), 0o644),
		os.WriteFile(d.path(proofOutput), []byte(operation.EscapeArgoTags(string(proof))), 0o644),
		d.writeJSON(ReportOutput, report),
	)
}
