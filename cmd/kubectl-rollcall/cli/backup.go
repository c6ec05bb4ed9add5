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

// parseBackupLocation parses the location of a backup: "-" for standard input or output, a file name, or configmap/NAME.
func parseBackupLocation(text string) (location backup.Location, err error) {
	if err = location.UnmarshalText([]byte(text)); err != nil {
		err = fault.New(fault.Config, "%q %w", text, err)
	}
	return location, err
}

func (o *globalOptions) backupCommand() *cobra.Command {
	var destination string
	var recipients []string
	var withoutKeys bool
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Back up the network's state, and with --recipient its keys",
		Long: `Writes the ValidatorNetwork, the lock's history and a generated genesis as one document. With
--recipient, the document also has the validators' keys, encrypted with age.

Keys that the genesis Job or add-candidate has generated exist only in the cluster. A backup
that would omit them is refused, unless --without-keys is set.`,
		Example: `  kubectl rollcall backup --to demo.yaml --recipient age1...   # with the keys, encrypted
  kubectl rollcall backup --to configmap/demo-backup --without-keys
  kubectl rollcall backup --without-keys > state.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			location, err := parseBackupLocation(destination)
			if err != nil {
				return err
			}
			session, _, err := o.loadNetworkWithReason(cmd, "")
			if err != nil {
				return err
			}
			config := backupstate.Config{To: location, Recipients: strings.Join(recipients, ","), WithoutKeys: withoutKeys}
			stepResult, err := backupstate.Step.With(config).In(cmd.Context(), session)
			if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), stepResult.Message)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&destination, "to", "-", "destination: - for standard output, a file, or configmap/NAME")
	cmd.Flags().StringArrayVar(&recipients, "recipient", nil,
		"age public key; includes the validators' keys, encrypted for this recipient (repeatable)")
	cmd.Flags().BoolVar(&withoutKeys, "without-keys", false, "confirm a backup without the keys that Rollcall has generated")
	return cmd
}

func (o *globalOptions) restoreCommand() *cobra.Command {
	var yes, dryRun bool
	var identityFile string
	var lockWait time.Duration
	var output *outputFlag
	cmd := &cobra.Command{
		Use:   "restore FROM",
		Short: "Restore the network's state from a backup, after showing the differences",
		Example: `  kubectl rollcall restore demo.yaml
  kubectl rollcall restore configmap/demo-backup --yes
  kubectl rollcall restore demo.yaml --identity key.txt   # also restore missing keys`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			location, err := parseBackupLocation(args[0])
			if err != nil {
				return err
			}
			if location == "-" && !yes && !dryRun {
				return fault.New(fault.Config, "cannot ask for confirmation when the backup is read from standard input").
					WithAdvice("add --yes or --dry-run")
			}
			session, err := o.connect(cmd, "")
			if err != nil {
				return err
			}
			session.Common.DryRun = dryRun
			config := restorestate.Config{Common: session.Common, From: location, IdentityFile: identityFile, LockWait: lockWait}
			var differences strings.Builder
			differencesWriter := io.MultiWriter(&differences, output.progressWriter(cmd))
			stepResult, err := restorestate.Restore(cmd.Context(), session, config, differencesWriter, func() (bool, error) {
				if yes {
					return true, nil
				}
				return confirm(cmd, "Restore this backup?")
			})
			if err != nil {
				return err
			}
			return output.print(cmd.OutOrStdout(), restoreResult{Differences: differences.String(), Message: stepResult.Message})
		},
	}
	output = addOutputFlag(cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the differences and change nothing")
	cmd.Flags().StringVar(&identityFile, "identity", "", "age identity file; restores missing keys from the backup")
	cmd.Flags().DurationVar(&lockWait, "lock-wait", 0, "how long to wait while another run holds the lock")
	return cmd
}

// restoreResult is the output of restore.
type restoreResult struct {
	// Differences describes how the backup differs from the cluster. The command shows this text before it asks for confirmation.
	Differences string `json:"differences"`
	Message     string `json:"message"`
}

func (r restoreResult) writeText(w io.Writer) error {
	_, err := fmt.Fprintln(w, r.Message)
	return err
}
