package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/report"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *globalOptions) doctorCommand() *cobra.Command {
	account, reportPath := rbac.ServiceAccounts[0], ""
	var output *outputFlag
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check the installation and the network, and suggest fixes",
		Long: `Checks the CRDs, the ValidatorNetwork, its workloads, update strategies, volume claims and
keys, the next candidate, the permissions of each ServiceAccount and your own, Argo Workflows,
the templates, pod admission, the nodes' RPC, consensus, the lock and the conditions. On a
new cluster it lists what is still missing. Of each member cluster, it checks the CRDs, and
the stored credentials with their permissions.

The command changes nothing in the cluster. It lists the results in the order failed, warning,
unknown and info, with a cause before its consequences. It counts the checks that have passed,
and lists them with --verbose. A check for which you lack permission is unknown. The exit code
is 2 if a check fails. In JSON and YAML, failed is "WRONG", and info is "none" or "differs".

With --report it also writes an archive for a bug report: the findings, the ValidatorNetwork,
the lock, the state of pods and workloads, events, Roles and the logs of Rollcall's pods. The
archive contains no Secret, ConfigMap, environment variable or validator log. Credentials in
URLs and text that resembles a key are redacted. Names and addresses remain.`,
		Example: `  kubectl rollcall doctor
  kubectl rollcall doctor --report rollcall-report.tar.gz`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			session, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			contexts, err := o.memberContexts(session)
			if err != nil {
				return err
			}
			var archive *report.File
			if cmd.Flags().Changed("report") {
				if archive, err = report.Create(reportPath); err != nil {
					return err
				}
				defer archive.Close()
			}
			result := doctorResult{verbose: isVerbose(cmd)}
			for _, check := range doctor.Run(ctx, session, contexts, o.network, account) {
				result.Checks = append(result.Checks, doctor.Render(check, callerFromFlags(cmd)))
			}
			if ctx.Err() != nil { // after an interruption, the remaining checks fail too, so their results mean nothing
				return fault.New(fault.Transient, "the checks were interrupted")
			}
			if err := output.print(cmd.OutOrStdout(), result); err != nil {
				return err
			}
			if archive != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "collecting the report")
				if err := archive.Write(ctx, session.Clients, otherMemberClusters(session), result.Checks); err != nil {
					return err
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s; review it before you share it\n", reportPath)
			}
			return result.failureError()
		},
	}
	output = addOutputFlag(cmd)
	cmd.Flags().StringVar(&account, "service-account", account, "ServiceAccount that the runs use")
	cmd.Flags().StringVar(&reportPath, "report", "", "write a .tar.gz archive for a bug report to this new `FILE`")
	return cmd
}

// otherMemberClusters returns the names of the clusters that the network spans, except the cluster to which the session is connected.
func otherMemberClusters(s *step.Session) []string {
	clusters, _ := s.Clients.MemberClusters() // the error only means that there are no other clusters
	return slices.DeleteFunc(slices.Sorted(maps.Keys(clusters)), func(name string) bool {
		notInNetwork := s.Network != nil && (s.Network.Spec.Clusters == nil || !slices.Contains(s.Network.Spec.Clusters.Names, name))
		return notInNetwork || name == s.Clients.Cluster
	})
}

// doctorResult is the output of doctor.
type doctorResult struct {
	Checks []doctor.Row `json:"checks"`

	verbose bool // the text also lists the checks that have passed
}

// failureError returns an error that names the failed checks, or nil if no check failed.
func (r doctorResult) failureError() error {
	var all, failed []string
	for _, check := range r.Checks {
		all = appendUnique(all, string(check.Name))
		if check.Result == diag.Failed {
			failed = appendUnique(failed, string(check.Name))
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return fault.New(fault.Config, "%d of %d checks failed: %s", len(failed), len(all), strings.Join(failed, ", ")).
		WithAdvice("fix the problems listed above, then run %s again", remedy.Doctor())
}
