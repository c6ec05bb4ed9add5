package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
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

	last      *v1alpha1.Operation
	lastPhase string // the phase to display for the last operation
}

func historyOf(n *v1alpha1.ValidatorNetwork) historyResult {
	operations := n.Status.History
	if last := n.Status.LastOperation; last != nil {
		operations = append([]v1alpha1.Operation{*last}, operations...)
	}
	result := historyResult{Operations: orEmpty(slices.Clone(operations))}
	if len(operations) > 0 {
		result.last, result.lastPhase = n.Status.LastOperation, lastPhase(n)
	}
	// An entry of add-candidate may be newer than those before it.
	slices.SortStableFunc(result.Operations, func(a, b v1alpha1.Operation) int {
		return ptr.Deref(b.StartedAt, metav1.Time{}).Compare(ptr.Deref(a.StartedAt, metav1.Time{}).Time)
	})
	return result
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
	fmt.Fprintln(table, "OPERATION\tTO\tPHASE\tCHANGED\tUSER\tRUN\tSTARTED\tTOOK\tREASON\tMESSAGE")
	for _, op := range r.Operations {
		phase := string(op.Phase)
		if r.last != nil && op.Token == r.last.Token && op.Run == r.last.Run {
			phase = r.lastPhase
		}
		started, elapsed := "-", "-"
		if op.StartedAt != nil {
			started = op.StartedAt.UTC().Format(time.RFC3339)
			if op.FinishedAt != nil {
				elapsed = duration.HumanDuration(op.FinishedAt.Sub(op.StartedAt.Time))
			}
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", op.Type, op.Validators, phase,
			cmp.Or(fault.Truncate(strings.Join(op.Changed, ","), 40), "-"), op.User, cmp.Or(strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), "-"),
			started, elapsed, cmp.Or(strings.Join(strings.Fields(op.Reason), " "), "-"), op.Message)
	}
	return table.Flush()
}
