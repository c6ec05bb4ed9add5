package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// txCommand returns the command "tx", for networks whose operator keys are kept outside the cluster. There, an operation that needs a
// transaction stores it unsigned in the ValidatorNetwork's status (a prepared transaction), and stops until the user submits it signed.
func (o *globalOptions) txCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tx",
		Short: "Show and submit transactions that are signed outside the cluster",
		Long: `With spec.keys.offline, a run that needs a transaction prepares it, releases the lock, and
exits with code 8. Sign the transaction with the chain's own CLI, and submit it to finish
the operation.`,
		Example: `  kubectl rollcall tx show validator-0 > unsigned.json
  kubectl rollcall tx submit signed.json`,
		Args: cobra.NoArgs,
	}
	cmd.AddCommand(o.txShowCommand(), o.txSubmitCommand())
	return cmd
}

func (o *globalOptions) txShowCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "show [NAME]",
		Short: "Print a validator's unsigned transaction, and the commands that sign it",
		Long: `Prints the transaction to standard output, and the commands to standard error. The name is
optional if only one transaction waits for a signature. The command changes nothing.`,
		Example:           "  kubectl rollcall tx show validator-0 > unsigned.json",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeArgs(o.completeValidatorsAwaitingSignature),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, validatorNetwork, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			return showPreparedTx(cmd.OutOrStdout(), cmd.ErrOrStderr(), callerFromFlags(cmd), validatorNetwork, args)
		},
	}
}

func (o *globalOptions) completeValidatorsAwaitingSignature(cmd *cobra.Command) ([]string, error) {
	_, validatorNetwork, err := o.loadNetwork(cmd)
	if err != nil {
		return nil, err
	}
	return validatorsAwaitingSignature(validatorNetwork), nil
}

// validatorsAwaitingSignature names the validators whose prepared transaction can be submitted.
func validatorsAwaitingSignature(n *v1alpha1.ValidatorNetwork) (names []string) {
	for _, entry := range n.Status.Roster {
		if network.CheckTxSubmittable(n, int(entry.Ordinal)) == nil {
			names = append(names, roster.LayoutOf(n).Name(int(entry.Ordinal)))
		}
	}
	return names
}

// showPreparedTx prints the prepared transaction of the named validator. Without a name, it prints the only pending transaction.
func showPreparedTx(out, errOut io.Writer, caller remedy.Caller, n *v1alpha1.ValidatorNetwork, names []string) error {
	if len(names) == 0 {
		names = validatorsAwaitingSignature(n)
	}
	switch {
	case len(names) == 0:
		return fault.New(fault.Config, "no transaction waits for a signature").
			WithAdvice("set spec.keys.offline, and run the operation; it prepares the transaction and exits with code %d",
				fault.SignatureRequired)
	case len(names) > 1:
		return fault.New(fault.Config, "%d transactions wait for a signature", len(names)).
			WithAdvice("name one validator: %s", strings.Join(names, ", "))
	}
	name := strings.ToLower(strings.TrimSpace(names[0]))
	ordinal, known := roster.LayoutOf(n).Ordinal(name)
	if !known {
		return fault.New(fault.Config, "the network has no validator %.63q", name).WithAdvice("list the validators: %s", remedy.Status())
	}
	if err := network.CheckTxSubmittable(n, ordinal); err != nil {
		return err
	}
	prepared := network.PreparedTxOf(n, ordinal)
	var text bytes.Buffer
	if err := json.Indent(&text, []byte(prepared.JSON), "", "  "); err != nil {
		return fault.Wrap(err, "read the prepared transaction")
	}
	if _, err := fmt.Fprintln(out, &text); err != nil {
		return err
	}
	printSigningCommands(errOut, caller, n, name, prepared)
	return nil
}

func printSigningCommands(w io.Writer, caller remedy.Caller, n *v1alpha1.ValidatorNetwork, name string, prepared *v1alpha1.PreparedTx) {
	show := caller.Line(remedy.ShowTx(name).ForNetwork(n.Namespace, n.Name))
	submit := caller.Line(remedy.SubmitTx("signed.json").ForNetwork(n.Namespace, n.Name))
	commands := cosmos.SigningCommands(n.Spec.Chain.ChainID, network.ToUnsignedTx(prepared))
	fmt.Fprintf(w, `
This is the %[1]s transaction of %[2]s. Account %[3]s must sign it.
Any other transaction of that account makes it stale. Save it, and check its contents:
  %[4]s > unsigned.json

Sign with one key, on a computer that needs no network:
  %[5]s %[6]s

Or, for a multisig account, have each member sign, and combine the signatures:
  %[5]s %[7]s
  %[5]s %[8]s

Do not broadcast it yourself. This command repeats the safety checks, and finishes the operation:
  %[9]s
`, prepared.Kind, name, prepared.Account, show, chainBinaryName(n.Spec.Chain.ChainID), commands[0], commands[1], commands[2], submit)
	if prepared.Kind == v1alpha1.TxRotate {
		fmt.Fprintf(w, "\nKeep the old consensus key in the Secret meanwhile. Put the key %s there just before you submit.\n", prepared.Key)
	}
}

// chainBinaryName returns the name of a known chain's CLI, or the placeholder BINARY.
func chainBinaryName(chainID string) string {
	profiles, _, _ := profile.All() // the placeholder is good enough after an error
	for _, p := range profiles {
		if p.ChainID == chainID || p.DevnetChainID == chainID || p.Name+"-devnet-1" == chainID {
			return p.Binary
		}
	}
	return "BINARY"
}
