package cli

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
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
	return f.output.report(cmd, t, isDryRun(f.values()), act)
}

// report calls act. For JSON and YAML, the text of act goes to standard error, and its success
// prints the plan of a dry run, or else the run.
func (o *output) report(cmd *cobra.Command, t *target, dryRun bool, act func() error) error {
	out := cmd.OutOrStdout()
	cmd.SetOut(o.progress(cmd))
	switch err := act(); {
	case err != nil || !o.structured():
		return err
	case !dryRun:
		return o.encode(out, runResult{t.run.Kind, t.run.Namespace, t.run.Name, t.run.UID})
	case t.results.Plan == "":
		return missingResult("plan")
	}
	var result planResult
	if err := json.Unmarshal([]byte(t.results.Plan), &result); err != nil {
		return fmt.Errorf("cannot decode the plan: %w", err)
	}
	return o.print(out, result)
}
