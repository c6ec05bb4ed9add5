package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/steps/backupstate"
	"github.com/rollcall-dev/rollcall/steps/restorestate"
)

// parsePlace parses the location of a backup from a flag or an argument.
func parsePlace(text string) (place backup.Place, err error) {
	if err = place.UnmarshalText([]byte(text)); err != nil {
		err = fault.New(fault.Config, "%q %w", text, err)
	}
	return place, err
}

func (o *options) backup() *cobra.Command {
	var to string
	var recipients []string
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Write the network's state to a backup document",
		Example: `  kubectl rollcall backup > demo.yaml
  kubectl rollcall backup --to configmap/demo-backup
  kubectl rollcall backup --to demo.yaml --recipient age1...   # with the keys, encrypted`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			place, err := parsePlace(to)
			if err != nil {
				return err
			}
			s, _, err := o.find(cmd, "")
			if err != nil {
				return err
			}
			res, err := backupstate.Step.With(backupstate.Config{To: place, Recipients: strings.Join(recipients, ",")}).In(cmd.Context(), s)
			if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), res.Message)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&to, "to", "-", "destination: - for standard output, a file, or configmap/NAME")
	cmd.Flags().StringArrayVar(&recipients, "recipient", nil,
		"age public key; includes the validators' keys, encrypted for this recipient (repeatable)")
	return cmd
}

func (o *options) restore() *cobra.Command {
	var yes, dryRun bool
	var identity string
	var wait time.Duration
	var output *output
	cmd := &cobra.Command{
		Use:   "restore FROM",
		Short: "Restore the network's state from a backup, after showing the differences",
		Example: `  kubectl rollcall restore demo.yaml
  kubectl rollcall restore configmap/demo-backup --yes
  kubectl rollcall restore demo.yaml --identity key.txt   # also restore missing keys`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			place, err := parsePlace(args[0])
			if err != nil {
				return err
			}
			if place == "-" && !yes && !dryRun {
				return fault.New(fault.Config, "cannot ask for confirmation when the backup is read from standard input").
					Hint("add --yes or --dry-run")
			}
			s, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			s.Common.DryRun = dryRun
			c := restorestate.Config{Common: s.Common, From: place, IdentityFile: identity, LockWait: wait}
			var differences strings.Builder
			res, err := restorestate.Restore(cmd.Context(), s, c, io.MultiWriter(&differences, output.progress(cmd)), func() (bool, error) {
				if yes {
					return true, nil
				}
				return confirm(cmd, "Restore this backup?")
			})
			if err != nil {
				return err
			}
			return output.print(cmd.OutOrStdout(), restoreResult{Differences: differences.String(), Message: res.Message})
		},
	}
	output = addOutputFlag(cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the differences and change nothing")
	cmd.Flags().StringVar(&identity, "identity", "", "age identity file; restores missing keys from the backup")
	cmd.Flags().DurationVar(&wait, "lock-wait", 0, "how long to wait while another run holds the lock")
	return cmd
}

// restoreResult is the output of restore.
type restoreResult struct {
	// Differences is the text that the command shows before it asks.
	Differences string `json:"differences"`
	Message     string `json:"message"`
}

func (r restoreResult) writeText(w io.Writer) error {
	_, err := fmt.Fprintln(w, r.Message)
	return err
}
