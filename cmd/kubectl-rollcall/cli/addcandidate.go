package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/candidate"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file defines the command add-candidate. A candidate is a new validator that has keys and funds but no stake yet, so that a later
// scale-up can add it. Package candidate plans and applies the changes. This file asks for confirmation and prints the result.

// candidateFlags are the flags of add-candidate.
type candidateFlags struct {
	request                 candidate.Request
	runner                  runnerFlags
	yes, dryRun, allowPause bool
	lockWait                time.Duration
	output                  *outputFlag
}

func (o *globalOptions) addCandidateCommand() *cobra.Command {
	flags := candidateFlags{runner: runnerFlags{wait: true}}
	cmd := &cobra.Command{
		Use:   "add-candidate NAME... --from ACCOUNT",
		Short: "Generate and fund the keys of a new validator, so that a scale-up can add it",
		Long: `Generates the keys, stores them in new Secrets, and funds the operator account. Then it makes
room for the validator in the ValidatorNetwork and its Role. If all validators share a
StatefulSet that does not mount the new Secret, it extends the pod template and runs a roll.
It prints the edits of objects that Helm, Flux or Argo CD manage, and does not make them.

The command uses your own permissions, and asks for confirmation. It stakes nothing, and never
changes an existing Secret. After an interruption, repeat it: no operator is paid twice.
If an apply has reverted its edits, repeat it too: it restores them, also for a staked validator.`,
		Example: `  kubectl rollcall add-candidate validator-16 --from validator-0 --dry-run
  kubectl rollcall add-candidate erin frank --from secret/faucet --amount 150000000stake --yes`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			var names step.Names
			if err := names.UnmarshalText([]byte(strings.Join(args, ","))); err != nil {
				return fault.New(fault.Config, "names: %w", err)
			}
			flags.request.Names = names
			if len(names) == 0 {
				return fault.New(fault.Config, "no validator is named")
			}
			return o.runAddCandidate(cmd, flags)
		},
	}
	flagSet := cmd.Flags()
	flagSet.StringVar(&flags.request.From, "from", "",
		"account that pays: a validator's name for its operator, or secret/NAME[/ENTRY] with a mnemonic or a key; if omitted, you send the funds")
	flagSet.StringVar(&flags.request.Amount, "amount", "", "comma-separated coins for each operator; defaults to spec.stake.amount and a reserve for fees")
	flagSet.BoolVar(&flags.yes, "yes", false, "do not ask for confirmation")
	flagSet.BoolVar(&flags.dryRun, "dry-run", false, "print the plan and stop, without taking the lock or changing anything")
	flagSet.BoolVar(&flags.allowPause, "allow-pause", false, "accept that the roll pauses the chain, as it does with up to three validators")
	flagSet.DurationVar(&flags.lockWait, "lock-wait", 10*time.Minute,
		"how long to wait while another run holds the lock; 0s fails immediately with exit code 3")
	flags.runner.addTo(cmd)
	flags.output = addOutputFlag(cmd)
	return cmd
}

func (o *globalOptions) runAddCandidate(cmd *cobra.Command, flags candidateFlags) error {
	ctx, out, candidateNames := cmd.Context(), cmd.OutOrStdout(), fault.JoinNames(flags.request.Names)
	cmd.SetOut(flags.output.progressWriter(cmd))
	session, validatorNetwork, err := o.loadNetworkWithReason(cmd, "keys for "+candidateNames)
	if err != nil {
		return err
	}
	session.Common.Operation, session.RPCTransport = step.Operation(cmd.Name()), census.NewPodProxy(session.Clients, validatorNetwork)
	session.Common.User = kubernetesUser(ctx, session.Clients)
	if err := session.UseNetwork(validatorNetwork); err != nil {
		return err
	}
	plan, err := candidate.Make(ctx, session, flags.request)
	if err != nil {
		return err
	}
	hasWork := len(plan.Changes) > 0 || plan.Roll
	writeCandidatePlan(cmd.OutOrStdout(), candidateNames, plan)
	if hasWork && !flags.dryRun {
		if plan, err = o.applyCandidatePlan(cmd, flags, plan); err != nil {
			return err
		}
	}
	return flags.output.print(out, newCandidateResult(callerFromFlags(cmd), plan, flags.dryRun))
}

// applyCandidatePlan asks for confirmation unless --yes is set, and applies the plan. If the plan requires a roll (a rolling restart of the
// validators), it also runs the roll. It returns the plan that was applied.
func (o *globalOptions) applyCandidatePlan(cmd *cobra.Command, flags candidateFlags, plan *candidate.Plan) (*candidate.Plan, error) {
	if !flags.yes {
		newCandidateResult(callerFromFlags(cmd), plan, true).writeManualTasks(cmd.OutOrStdout())
		confirmed, err := confirm(cmd, "Make these changes?")
		if err != nil {
			return nil, err
		}
		if !confirmed {
			return nil, fault.New(fault.Refused, "%s was not confirmed; nothing was changed", cmd.Name())
		}
	}
	plan, err := plan.Apply(cmd.Context(), flags.lockWait)
	if err != nil || !plan.Roll {
		return plan, err
	}
	// LockToken is the lock's fencing token, a number that rises with each acquisition.
	return plan, o.rollForCandidates(cmd, flags, plan.LockToken)
}

func writeCandidatePlan(out io.Writer, candidateNames string, plan *candidate.Plan) {
	fmt.Fprintln(out, "Plan: prepare", candidateNames)
	for _, change := range plan.Changes {
		fmt.Fprintln(out, " ", change)
	}
	switch {
	case plan.Roll:
		fmt.Fprintln(out, "  restart the running validators in turn, because a new pod gets their revision")
	case len(plan.Changes) == 0:
		fmt.Fprintln(out, "  nothing to change: an earlier command has generated the keys")
	}
	if plan.Fee != "" {
		fmt.Fprintln(out, "Fee: about", plan.Fee)
	}
}

// candidateResult is the output of add-candidate.
type candidateResult struct {
	Changes []string `json:"changes"`
	Roll    bool     `json:"roll"` // whether the running validators need a rolling restart
	// Candidates is empty in a dry run, whose keys are discarded.
	Candidates []genesis.Node `json:"candidates"`
	Remaining  []string       `json:"remaining"` // the tasks that the user must do manually
	Note       string         `json:"note,omitempty"`
	Next       string         `json:"next,omitempty"`

	needsScaleUp bool
}

func newCandidateResult(caller remedy.Caller, plan *candidate.Plan, dryRun bool) candidateResult {
	result := candidateResult{
		Changes:      orEmpty(plan.Changes),
		Roll:         plan.Roll,
		Candidates:   []genesis.Node{},
		Remaining:    []string{},
		needsScaleUp: plan.NeedsScaleUp(),
	}
	for _, task := range plan.Remaining {
		result.Remaining = append(result.Remaining, caller.Render(task))
	}
	if dryRun {
		result.Note = "Dry run: nothing was changed."
		return result
	}
	for _, v := range plan.Validators {
		result.Candidates = append(result.Candidates, v.Node)
	}
	result.Note = plan.ManifestNote
	if result.needsScaleUp {
		result.Next = caller.Line(remedy.Scale(plan.Count))
	}
	return result
}

func (r candidateResult) writeManualTasks(w io.Writer) {
	heading := "You must also"
	if r.needsScaleUp {
		heading = "Before the scale-up, you must"
	}
	if len(r.Remaining) > 0 {
		fmt.Fprintf(w, "%s:\n  %s\n", heading, strings.Join(r.Remaining, "\n  "))
	}
}

func (r candidateResult) writeText(w io.Writer) error {
	for _, v := range r.Candidates {
		fmt.Fprintf(w, "%s has node ID %s", v.Name, v.NodeID)
		if v.Account != "" {
			fmt.Fprint(w, " and operator account ", v.Account)
		}
		fmt.Fprintln(w)
	}
	r.writeManualTasks(w)
	if r.Note != "" {
		fmt.Fprintln(w, r.Note)
	}
	if r.Next != "" {
		fmt.Fprintln(w, "Next:", r.Next)
	}
	return nil
}
