package cli

import (
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// txSubmitCommand returns the command "tx submit". If operator keys are kept outside the cluster, an operation stores its transaction unsigned
// in the ValidatorNetwork's status (a prepared transaction) and stops. This command runs the operation again, with the transaction that the
// user has signed.
func (o *globalOptions) txSubmitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "submit FILE",
		Short: "Broadcast a signed transaction, and finish its operation",
		Long: `Checks that the file holds the prepared transaction, and runs the operation that prepared it
again. The run repeats every safety check, broadcasts the transaction, and verifies the result.
It exits with code 8 if the operation needs a further signature. With - as the file, the
command reads standard input.

` + followHelp,
		Example: `  kubectl rollcall tx submit signed.json --dry-run
  kubectl rollcall tx submit signed.json`,
		Args: cobra.ExactArgs(1),
	}
	flags := addRunFlags(cmd, operation.Get(operation.Unjail)) // borrow the flags of unjail, which are just those that all operations share
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file, err := readSignedFile(cmd.InOrStdin(), args[0])
		if err != nil {
			return err
		}
		session, validatorNetwork, err := o.loadNetwork(cmd)
		if err != nil {
			return err
		}
		entry, err := findMatchingPreparedTx(validatorNetwork, file)
		if err != nil {
			return err
		}
		prepared, name := entry.Prepared, roster.LayoutOf(validatorNetwork).Name(int(entry.Ordinal))
		op := operation.Get(prepared.Operation)
		session.Common.Operation = op.Name
		t := &target{
			session: session, network: validatorNetwork,
			argumentName: op.Command.Argument, argumentValue: network.SubmitParameters(prepared)[op.Command.Argument],
		}
		t.description = op.Headline(int(prepared.Validators)) + " with the signed " + string(prepared.Kind) + " transaction of " + name
		values := flags.values()
		values[operation.ParamSignedTx] = step.SignedTx{Validator: name, JSON: string(file.JSON())}.String()
		if _, removesStake := op.Parameter(operation.ParamAbandonDelegations); removesStake {
			// Skip the check for delegations from third parties. The operation passed that check when it prepared the transaction.
			values[operation.ParamAbandonDelegations] = strconv.FormatBool(true)
		}
		return flags.runAndPrintResult(cmd, t, func() error { return t.submit(cmd, flags.runner, values) })
	}
	return cmd
}

func readSignedFile(stdin io.Reader, path string) (*cosmos.SignedFile, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fault.New(fault.Config, "cannot read the signed transaction").Wrap(err)
		}
		defer f.Close() //nolint:errcheck // it is only read
		stdin = f
	}
	content, err := textfile.Read(stdin, cosmos.MaxSignedFileSize)
	if err != nil {
		return nil, fault.New(fault.Config, "cannot read the signed transaction").Wrap(err)
	}
	return cosmos.ParseSignedFile(content)
}

// findMatchingPreparedTx verifies that the signed file holds a prepared transaction, and returns the status entry of that transaction's
// validator. The operation repeats this check in the cluster; checking here only reports a mistake sooner.
func findMatchingPreparedTx(n *v1alpha1.ValidatorNetwork, file *cosmos.SignedFile) (*v1alpha1.RosterEntry, error) {
	if err := file.CheckChainID(n.Spec.Chain.ChainID); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(n.Status.Roster, func(entry v1alpha1.RosterEntry) bool {
		return entry.Operator != "" && entry.Operator == file.Operator()
	})
	if i < 0 {
		return nil, fault.New(fault.Refused, "the transaction was altered, or was not prepared by network %s/%s", n.Namespace, n.Name).
			Because("none of its validators has the operator address %.100q", file.Operator()).
			WithAdvice("select the network with --context, -n or --network, and sign the transaction that %s prints", remedy.ShowOnlyTx())
	}
	entry := &n.Status.Roster[i]
	if entry.Prepared != nil {
		if err := file.CheckMatches(network.ToUnsignedTx(entry.Prepared)); err != nil {
			return nil, err
		}
	}
	return entry, network.CheckTxSubmittable(n, int(entry.Ordinal))
}
