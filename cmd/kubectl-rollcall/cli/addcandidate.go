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

// candidateFlags are the flags of add-candidate.
type candidateFlags struct {
	request                 candidate.Request
	runner                  runnerFlags
	yes, dryRun, allowPause bool
	lockWait                time.Duration
	output                  *output
}

func (o *options) addCandidate() *cobra.Command {
	f := candidateFlags{runner: runnerFlags{wait: true}}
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
			f.request.Names = names
			if len(names) == 0 {
				return fault.New(fault.Config, "no validator is named")
			}
			return o.runAddCandidate(cmd, f)
		},
	}
	set := cmd.Flags()
	set.StringVar(&f.request.From, "from", "",
		"account that pays: a validator's name for its operator, or secret/NAME[/ENTRY] with a mnemonic or a key; if omitted, you send the funds")
	set.StringVar(&f.request.Amount, "amount", "", "comma-separated coins for each operator; defaults to spec.stake.amount and a reserve for fees")
	set.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	set.BoolVar(&f.dryRun, "dry-run", false, "print the plan and stop, without taking the lock or changing anything")
	set.BoolVar(&f.allowPause, "allow-pause", false, "accept that the roll pauses the chain, as it does with up to three validators")
	set.DurationVar(&f.lockWait, "lock-wait", 10*time.Minute,
		"how long to wait while another run holds the lock; 0s fails immediately with exit code 3")
	f.runner.addTo(cmd)
	f.output = addOutputFlag(cmd)
	return cmd
}

func (o *options) runAddCandidate(cmd *cobra.Command, f candidateFlags) error {
	ctx, out, subject := cmd.Context(), cmd.OutOrStdout(), fault.Names(f.request.Names)
	cmd.SetOut(f.output.progress(cmd))
	s, n, err := o.find(cmd, "keys for "+subject)
	if err != nil {
		return err
	}
	s.Common.Operation, s.Way = step.Operation(cmd.Name()), census.NewPodProxy(s.Clients, n)
	if err := s.Use(n); err != nil {
		return err
	}
	p, err := candidate.Make(ctx, s, f.request)
	if err != nil {
		return err
	}
	hasWork := len(p.Changes) > 0 || p.Roll
	writeCandidatePlan(cmd.OutOrStdout(), subject, p)
	if hasWork && !f.dryRun {
		if p, err = o.applyCandidatePlan(cmd, f, p); err != nil {
			return err
		}
	}
	return f.output.print(out, newCandidateResult(callerOf(cmd), p, f.dryRun))
}

func (o *options) applyCandidatePlan(cmd *cobra.Command, f candidateFlags, p *candidate.Plan) (*candidate.Plan, error) {
	if !f.yes {
		newCandidateResult(callerOf(cmd), p, true).writeRemaining(cmd.OutOrStdout())
		confirmed, err := confirm(cmd, "Make these changes?")
		if err != nil {
			return nil, err
		}
		if !confirmed {
			return nil, fault.New(fault.Refused, "%s was not confirmed; nothing was changed", cmd.Name())
		}
	}
	p, err := p.Apply(cmd.Context(), f.lockWait)
	if err != nil || !p.Roll {
		return p, err
	}
	return p, o.rollForCandidates(cmd, f, p.Token)
}

func writeCandidatePlan(out io.Writer, subject string, p *candidate.Plan) {
	fmt.Fprintln(out, "Plan: prepare", subject)
	for _, change := range p.Changes {
		fmt.Fprintln(out, " ", change)
	}
	switch {
	case p.Roll:
		fmt.Fprintln(out, "  restart the running validators in turn, because a new pod gets their revision")
	case len(p.Changes) == 0:
		fmt.Fprintln(out, "  nothing to change: an earlier command has generated the keys")
	}
	if p.Fee != "" {
		fmt.Fprintln(out, "Fee: about", p.Fee)
	}
}

// candidateResult is the output of add-candidate.
type candidateResult struct {
	Changes []string `json:"changes"`
	Roll    bool     `json:"roll"`
	// Candidates is empty in a dry run, whose keys are discarded.
	Candidates []genesis.Node `json:"candidates"`
	Remaining  []string       `json:"remaining"`
	Note       string         `json:"note,omitempty"`
	Next       string         `json:"next,omitempty"`

	needsScaleUp bool
}

func newCandidateResult(to remedy.Caller, p *candidate.Plan, dryRun bool) candidateResult {
	r := candidateResult{
		Changes:      orEmpty(p.Changes),
		Roll:         p.Roll,
		Candidates:   []genesis.Node{},
		Remaining:    []string{},
		needsScaleUp: p.NeedsScaleUp(),
	}
	for _, task := range p.Remaining {
		r.Remaining = append(r.Remaining, to.Render(task))
	}
	if dryRun {
		r.Note = "Dry run: nothing was changed."
		return r
	}
	for _, v := range p.Validators {
		r.Candidates = append(r.Candidates, v.Node)
	}
	r.Note = p.ManifestNote
	if r.needsScaleUp {
		r.Next = to.Line(remedy.Scale(p.Count))
	}
	return r
}

func (r candidateResult) writeRemaining(w io.Writer) {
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
	r.writeRemaining(w)
	if r.Note != "" {
		fmt.Fprintln(w, r.Note)
	}
	if r.Next != "" {
		fmt.Fprintln(w, "Next:", r.Next)
	}
	return nil
}
