package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func (o *options) doctor() *cobra.Command {
	account := "rollcall"
	var output *output
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check the installation and the network, and suggest fixes",
		Long: `Checks the CRDs, the ValidatorNetwork, its StatefulSet, pods and keys, the ServiceAccount's
permissions, Argo Workflows, the templates, pod admission, the nodes' RPC, consensus, the
lock and the conditions. On a new cluster it lists what is still missing.

The command changes nothing. A check for which you lack permission is reported as unknown.
The exit code is 2 if a check fails.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			result := doctorResult{Checks: doctor.Run(cmd.Context(), d, o.network, account)}
			if err := output.print(cmd.OutOrStdout(), result); err != nil {
				return err
			}
			return result.err()
		},
	}
	output = addOutputFlag(cmd)
	cmd.Flags().StringVar(&account, "service-account", account, "ServiceAccount that the runs use")
	return cmd
}

// doctorResult is the output of doctor.
type doctorResult struct {
	Checks []doctor.Check `json:"checks"`
}

func (r doctorResult) writeText(w io.Writer) error {
	colours := map[doctor.Result]string{doctor.OK: green, doctor.Failed: red, doctor.Unknown: yellow, doctor.Absent: yellow, doctor.Differs: yellow}
	t := newTable(w)
	fmt.Fprintln(t, "CHECK\tRESULT\tFOUND")
	for _, c := range r.Checks {
		fmt.Fprintf(t, "%s\t%s\t%s\n", c.Name, paint(w, colours[c.Result], string(c.Result)), c.Message)
		if c.Fix != "" {
			fmt.Fprintf(t, "\t\t  fix: %s\n", c.Fix)
		}
	}
	return t.Flush()
}

// err returns an error if a check failed.
func (r doctorResult) err() error {
	var failed []string
	for _, c := range r.Checks {
		if c.Result == doctor.Failed {
			failed = append(failed, c.Name)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return fault.New(fault.Config, "%d of %d checks failed: %s", len(failed), len(r.Checks), strings.Join(failed, ", ")).
		Hint("fix the problems listed above, then run kubectl rollcall doctor again")
}
