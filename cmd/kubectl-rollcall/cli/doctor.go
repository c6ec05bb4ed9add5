package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) doctor() *cobra.Command {
	account := "rollcall"
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find what keeps Rollcall from working here, and say how to mend it",
		Long: `Looks at the custom resources, the network, its StatefulSet, pods and keys, the
service account's rights, Argo, the templates, whether this cluster lets Rollcall's
pods start, the nodes' RPC, consensus, the lock and the record. It changes nothing. What you
may not look at is said, not failed. On a new cluster it tells what is still missing.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			x := &examination{d: d, account: account}
			x.run(cmd.Context(), o.network)
			if err := x.write(cmd.OutOrStdout()); err != nil {
				return err
			}
			if n := x.broken(); n > 0 {
				return fault.New(fault.Config, "%d of %d checks failed; see above", n, len(x.findings))
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&account, "service-account", account, "service account that the runs have")
	return cmd
}

// The results of a check.
const (
	fine    = "ok"
	wrong   = "WRONG"
	unknown = "unknown"
	none    = "none" // not there, and not needed
)

// finding is the result of one check.
type finding struct {
	check, result, found, do string
}

// examination is one run of the doctor.
type examination struct {
	d        *step.Session
	account  string
	n        *v1alpha1.ValidatorNetwork
	order    workload.Order
	units    *workload.Units // nil until the pods are listed
	findings []finding
}

func (x *examination) add(check, result, do, found string, args ...any) {
	x.findings = append(x.findings, finding{check, result, fmt.Sprintf(found, args...), do})
}

// addProblems adds one finding for a list of problems; none of them is fine.
func (x *examination) addProblems(check, allFine, do string, problems []string) {
	if len(problems) == 0 {
		x.add(check, fine, "", "%s", allFine)
		return
	}
	x.add(check, wrong, do, "%s", strings.Join(problems, "; "))
}

func (x *examination) broken() (n int) {
	for _, f := range x.findings {
		if f.result == wrong {
			n++
		}
	}
	return n
}

func (x *examination) write(w io.Writer) error {
	colours := map[string]string{fine: green, wrong: red, unknown: yellow, none: yellow}
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "CHECK\tRESULT\tFOUND")
	for _, f := range x.findings {
		fmt.Fprintf(t, "%s\t%s\t%s\n", f.check, paint(w, colours[f.result], f.result), f.found)
		if f.do != "" && f.result != fine {
			fmt.Fprintf(t, "\t\t  to mend: %s\n", f.do)
		}
	}
	return t.Flush()
}

func (x *examination) run(ctx context.Context, name string) {
	if !x.resources() {
		return
	}
	found := x.network(ctx, name)
	if found {
		x.genesis(ctx)
		x.workload(ctx)
		x.manifests(ctx)
		x.keys(ctx)
	}
	x.volumes(ctx)
	x.rights(ctx)
	x.argo(ctx)
	x.image(ctx)
	x.pods(ctx)
	if found {
		x.nodes(ctx)
		x.lock(ctx)
		x.record()
	}
}
