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

// reinstateCommand returns the command "reinstate". A retired validator was removed by name, and spec.retired keeps it out of the network at
// any validator count. The command takes the validator off that list, and stakes it again.
func (o *globalOptions) reinstateCommand() *cobra.Command {
	var flags *operationFlags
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
				return fault.New(fault.Config, "no validator is named").WithAdvice("list the retired validators with %s", remedy.Status())
			}
			session, validatorNetwork, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			session.Common.Operation = operation.ScaleUp
			r := reinstatement{target: target{session: session, network: validatorNetwork, argumentName: operation.ParamValidators}, names: names}
			return flags.runAndPrintResult(cmd, &r.target, func() error {
				if isDryRun(flags.values()) {
					return r.preview(cmd, flags.output.isStructured())
				}
				return r.run(cmd, flags)
			})
		},
	}
	flags = addRunFlags(cmd, operation.Get(operation.ScaleUp))
	return cmd
}

// reinstatement is a scale-up that adds retired validators to the network again.
type reinstatement struct {
	target
	names []string
}

// computeEdit computes the new spec.retired and the new desired validator count, without storing them. It also makes that count the target of
// the scale-up.
func (r *reinstatement) computeEdit(ctx context.Context, n *v1alpha1.ValidatorNetwork) (network.MembershipEdit, error) {
	layout, err := workload.New(r.session.Clients, n).Layout(ctx)
	if err != nil {
		return network.MembershipEdit{}, err
	}
	edit, err := network.ReinstateEdit(n, layout, r.names)
	if err != nil {
		return network.MembershipEdit{}, err
	}
	r.network = n
	r.session.Common.Wanted = step.ValidatorCount(edit.Wanted)
	r.argumentValue = strconv.Itoa(int(edit.Wanted))
	r.description = fmt.Sprintf("reinstate %s: %s to %d", strings.Join(r.names, ", "), operation.ScaleUp, edit.Wanted)
	return edit, nil
}

// preview prints the plan that would follow from the edit of the spec, and returns an error if that plan is refused. The plan must be
// computed in this process, because a dry run in the cluster would not see the unsaved edit. If the plan cannot be computed here, for
// example for lack of permission, preview fails when planRequired is true, and otherwise only prints a notice.
func (r *reinstatement) preview(cmd *cobra.Command, planRequired bool) error {
	ctx := cmd.Context()
	n, err := r.session.Store.Get(ctx)
	if err != nil {
		return err
	}
	edit, err := r.computeEdit(ctx, n)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s; spec.retired becomes [%s]\n", r.description, strings.Join(edit.Retired, ", "))
	if reason := r.reasonCannotPlanLocally(ctx); reason != "" {
		if planRequired {
			return fault.New(fault.Config, "cannot compute the plan").Because("%s", reason).
				WithAdvice("omit --output to see only the change of the spec")
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "the plan is not checked against the chain in advance: %s\n", reason)
		return nil
	}
	dryRunSession := *r.session // a copy, because planLocally switches the session to dry-run mode
	dryRunSession.DryRunEdit = edit.Apply
	local := target{session: &dryRunSession, network: n}
	err = local.planLocally(ctx, callerFromFlags(cmd), cmd.OutOrStdout())
	r.results = local.results
	return err
}

// run checks the plan, stores the edit of the spec, and submits the scale-up.
func (r *reinstatement) run(cmd *cobra.Command, f *operationFlags) error {
	ctx := cmd.Context()
	lockWait, err := cmd.Flags().GetDuration("lock-wait")
	if err != nil {
		return err
	}
	if err := r.awaitFreeLock(ctx, lockWait); err != nil {
		return err
	}
	const planRequired = false
	if err := r.preview(cmd, planRequired); err != nil {
		return err
	}
	err = r.session.Store.EditMembership(ctx, func(n *v1alpha1.ValidatorNetwork) (network.MembershipEdit, error) { return r.computeEdit(ctx, n) })
	if err != nil {
		return err
	}
	return r.submit(cmd, f.runner, f.values())
}

// awaitFreeLock waits until no other operation holds the network's lock. An operation in progress could overwrite the edit of the spec.
func (r *reinstatement) awaitFreeLock(ctx context.Context, limit time.Duration) error {
	networkLock, err := r.session.NewReadOnlyLock(r.network)
	if err != nil {
		return err
	}
	lockState, err := networkLock.InspectHolder(ctx)
	if err == nil && lockState.IsBusy() && limit > 0 {
		err = r.session.Wait(ctx, "the run in progress", limit, time.Second, func(ctx context.Context) (step.PollResult, error) {
			current, err := networkLock.InspectHolder(ctx)
			if err != nil {
				return step.PollResult{}, err
			}
			lockState = current
			return step.DoneIf(!lockState.IsBusy(), lockState.Summary()), nil
		})
	}
	if lockState.IsBusy() && (err == nil || fault.HasCode(err, fault.TimedOut)) {
		return fault.New(fault.LockBusy, "cannot reinstate %s while another run is in progress: %s",
			strings.Join(r.names, ", "), lockState.Summary()).
			WithAdvice("nothing was changed; run the command again later, or raise --lock-wait")
	}
	return err
}
