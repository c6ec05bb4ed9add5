package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func (o *globalOptions) historyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List recent operations, newest first",
		Example: `  kubectl rollcall history
  kubectl rollcall history -o json | jq -r '.operations[0].phase'`,
		Args: cobra.NoArgs,
	}
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		_, validatorNetwork, err := o.loadNetwork(cmd)
		if err != nil {
			return err
		}
		result := historyOf(validatorNetwork)
		if !output.isStructured() {
			for i, op := range result.Operations {
				result.Operations[i].Message = callerFromFlags(cmd).Render(network.AdviceFromMessage(validatorNetwork, op.Message))
			}
		}
		return output.print(cmd.OutOrStdout(), result)
	}
	return cmd
}

// historyResult is the output of history.
type historyResult struct {
	Operations []v1alpha1.Operation `json:"operations"` // newest first

	newestPhase string // the phase to display for the newest operation; see lastPhase
}

func historyOf(n *v1alpha1.ValidatorNetwork) historyResult {
	operations := n.Status.History
	if last := n.Status.LastOperation; last != nil {
		operations = append([]v1alpha1.Operation{*last}, operations...)
	}
	return historyResult{Operations: orEmpty(operations), newestPhase: lastPhase(n)}
}

// lastPhase returns the phase of the last operation for display, which is "Retrying" while a failed operation is being retried. It returns an
// empty string if there is no operation.
func lastPhase(n *v1alpha1.ValidatorNetwork) string {
	switch {
	case n.Status.LastOperation == nil:
		return ""
	case network.IsRetryPending(n):
		return network.ReasonRetrying
	}
	return string(n.Status.LastOperation.Phase)
}

func (r historyResult) writeText(w io.Writer) error {
	if len(r.Operations) == 0 {
		_, err := fmt.Fprintln(w, "no operation is recorded")
		return err
	}
	table := newTable(w)
	fmt.Fprintln(table, "TOKEN\tOPERATION\tTO\tPHASE\tSTEP\tUSER\tRUN\tSTARTED\tTOOK\tMESSAGE")
	for i, op := range r.Operations {
		phase := string(op.Phase)
		if i == 0 && r.newestPhase != "" {
			phase = r.newestPhase
		}
		started, elapsed := "-", "-"
		if op.StartedAt != nil {
			started = op.StartedAt.UTC().Format(time.RFC3339)
			if op.FinishedAt != nil {
				elapsed = duration.HumanDuration(op.FinishedAt.Sub(op.StartedAt.Time))
			}
		}
		// Token is the lock's fencing token, a number that rises with each acquisition.
		fmt.Fprintf(table, "%d\t%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", op.Token, op.Type, op.Validators, phase, op.Step, op.User,
			strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), started, elapsed, op.Message)
	}
	return table.Flush()
}
