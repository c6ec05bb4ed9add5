package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) reinstate() *cobra.Command {
	var f *runFlags
	cmd := &cobra.Command{
		Use:   "reinstate NAME...",
		Short: "Make retired validators members again",
		Long: `Clears the names from spec.retired and raises the desired count in one write, so that no
other validator is affected. Then it runs a scale-up, which stakes the validators and verifies
that they sign. The command can be repeated.

` + followHelp,
		Example: `  kubectl rollcall reinstate validator-2 --reason "disk replaced"
  kubectl rollcall reinstate bob --dry-run`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var names step.Names
			if err := names.UnmarshalText([]byte(strings.Join(args, ","))); err != nil {
				return fault.New(fault.Config, "names: %w", err)
			}
			if len(names) == 0 {
				return fault.New(fault.Config, "no validator is named").Hint("list the retired validators with %s", remedy.Status())
			}
			s, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			s.Common.Operation = operation.ScaleUp
			r := reinstatement{target: target{session: s, network: n, parameter: operation.ParamValidators}, names: names}
			return f.report(cmd, &r.target, func() error {
				if isDryRun(f.values()) {
					return r.preview(cmd, f.output.structured())
				}
				return r.run(cmd, f)
			})
		},
	}
	f = addRunFlags(cmd, operation.Of(operation.ScaleUp))
	return cmd
}

// reinstatement is a scale-up that adds retired validators to the network again.
type reinstatement struct {
	target
	names []string
}

// computeEdit computes the edit of the spec, and makes its count the target of the scale-up.
func (r *reinstatement) computeEdit(ctx context.Context, n *v1alpha1.ValidatorNetwork) (network.Request, error) {
	order, err := workload.New(r.session.Clients, n).Order(ctx)
	if err != nil {
		return network.Request{}, err
	}
	request, err := network.Reinstate(n, order, r.names)
	if err != nil {
		return network.Request{}, err
	}
	r.network = n
	r.session.Common.Wanted = step.Validators(request.Wanted)
	r.value = strconv.Itoa(int(request.Wanted))
	r.what = fmt.Sprintf("reinstate %s: %s to %d", strings.Join(r.names, ", "), operation.ScaleUp, request.Wanted)
	return request, nil
}

// preview prints the plan that would follow from the edit, and returns an error if that plan is refused. A dry run
// in the cluster would not see the unsaved edit, so the plan needs the user's own access to the nodes.
func (r *reinstatement) preview(cmd *cobra.Command, needsPlan bool) error {
	ctx := cmd.Context()
	n, err := r.session.Store.Get(ctx)
	if err != nil {
		return err
	}
	request, err := r.computeEdit(ctx, n)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s; spec.retired becomes [%s]\n", r.what, strings.Join(request.Retired, ", "))
	if missing := r.whyNotLocal(ctx); missing != "" {
		if needsPlan {
			return fault.New(fault.Config, "cannot compute the plan").Because("%s", missing).
				Hint("omit --output to see only the change of the spec")
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "the plan is not checked against the chain in advance: %s\n", missing)
		return nil
	}
	dry := *r.session // planLocally turns its session into that of a dry run
	dry.Preview = request.Apply
	local := target{session: &dry, network: n}
	err = local.planLocally(ctx, callerOf(cmd), cmd.OutOrStdout())
	r.results = local.results
	return err
}

func (r *reinstatement) run(cmd *cobra.Command, f *runFlags) error {
	ctx := cmd.Context()
	lockWait, err := cmd.Flags().GetDuration("lock-wait")
	if err != nil {
		return err
	}
	if err := r.awaitFreeLock(ctx, lockWait); err != nil {
		return err
	}
	if err := r.preview(cmd, false); err != nil {
		return err
	}
	err = r.session.Store.Request(ctx, func(n *v1alpha1.ValidatorNetwork) (network.Request, error) { return r.computeEdit(ctx, n) })
	if err != nil {
		return err
	}
	return r.submit(cmd, f.runner, f.values())
}

// awaitFreeLock waits for the run in progress, whose plan could overwrite the edit.
func (r *reinstatement) awaitFreeLock(ctx context.Context, limit time.Duration) error {
	l, err := r.session.LockView(r.network)
	if err != nil {
		return err
	}
	standing, err := l.Look(ctx)
	if err == nil && standing.Busy() && limit > 0 {
		err = r.session.Wait(ctx, "the run in progress", limit, time.Second, func(ctx context.Context) (step.Outcome, error) {
			now, err := l.Look(ctx)
			if err != nil {
				return step.Outcome{}, err
			}
			standing = now
			return step.DoneIf(!standing.Busy(), standing.Line()), nil
		})
	}
	if standing.Busy() && (err == nil || fault.Is(err, fault.TimedOut)) {
		return fault.New(fault.LockBusy, "cannot reinstate %s while another run is in progress: %s",
			strings.Join(r.names, ", "), standing.Line()).
			Hint("nothing was changed; run the command again later, or raise --lock-wait")
	}
	return err
}
