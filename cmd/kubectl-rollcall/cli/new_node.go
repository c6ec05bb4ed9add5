package cli

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// newNodeCommand returns the command "new node". It prints the manifest of chain nodes that join an existing chain as validators.
func (o *globalOptions) newNodeCommand() *cobra.Command {
	flags := manifestFlags{Options: devnet.Options{Join: &devnet.Join{}}}
	var rpcURLs string
	cmd := &cobra.Command{
		Use:   "node --chain CHAIN --image IMAGE --join CHAIN-ID --genesis URL --rpc URL,URL",
		Short: "Print the manifest of nodes that join an existing chain as validators",
		Long: `Prints one manifest with nodes that sync from the chain's peers, and Rollcall to stake them.
The keys are generated in the cluster; the manifest contains none. With --operator, the
cluster gets no operator key, and you sign each transaction offline. The manifest has no
namespace, so deleting its objects keeps the keys and the volumes.

The command changes nothing. It first verifies that the genesis file and the two RPC nodes
belong to the chain, and that the nodes agree.`,
		Example: `  kubectl rollcall new node --chain osmosis --image osmolabs/osmosis:31.0.0 --join osmosis-1 \
    --genesis https://example.com/genesis.json --rpc https://rpc.example.com,https://rpc.example.org > node.yaml
  kubectl create namespace osmosis
  kubectl apply -f node.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if flags.ChainID == "" {
				return fault.New(fault.Config, "--join is required").
					WithAdvice("add --join CHAIN-ID, or create a new chain with %s", remedy.NewDevnet())
			}
			if flags.Join.SnapshotSHA256, err = nodeapi.ParseDigest(flags.Join.SnapshotSHA256); err != nil {
				return fmt.Errorf("--snapshot-sha256: %w", err)
			}
			if flags.Join.SnapshotSHA256 != "" && flags.Join.SnapshotURL == "" {
				return fault.New(fault.Config, "--snapshot-sha256 requires --snapshot")
			}
			if flags.Join.RPC, err = join.ParseEndpoints(rpcURLs); err != nil {
				return fmt.Errorf("--rpc: %w", err)
			}
			if err := flags.applyDefaults(callerFromFlags(cmd)); err != nil {
				return err
			}
			if err := verifyChain(cmd.Context(), &flags.Options); err != nil {
				return err
			}
			if err := flags.write(cmd, o); err != nil {
				return err
			}
			caller := callerWithoutNetwork(cmd)
			printAccounts := remedy.Kubectl("get configmap chain-genesis -o jsonpath='{.data.accounts}'").InNamespace(flags.Name)
			fmt.Fprint(cmd.ErrOrStderr(), caller.Render(remedy.New(`The manifest has %s to join %s. Next:
  %s   # unless it exists
  %s
  %s
  %s   # fund each account with its stake and fees
  %s   # stakes the validators when their nodes are synced
`, plan.CountNoun(flags.Validators, "validator"), flags.ChainID,
				remedy.Kubectl("create namespace %s", flags.Name),
				remedy.Kubectl("label namespace %s pod-security.kubernetes.io/enforce=restricted", flags.Name),
				remedy.Kubectl("apply -f FILE"), printAccounts, remedy.Scale(flags.Validators).InNamespace(flags.Name))))
			if len(flags.ValidatorDetails.OperatorAddresses) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "  %s   # prints each transaction that scale prepares, and how to sign and submit it\n",
					caller.Line(remedy.ShowOnlyTx().InNamespace(flags.Name)))
			}
			return nil
		},
	}
	const defaultValidators, defaultAccounts = 1, 4
	flags.addFlags(cmd, defaultValidators, defaultAccounts)
	addOperatorFlags(cmd, &flags.ValidatorDetails)
	flagSet := cmd.Flags()
	flagSet.StringVar(&flags.ChainID, "join", "", "ID of the chain to join (required)")
	flagSet.StringVar(&flags.Join.GenesisURL, "genesis", "", "URL of the chain's genesis.json, which may be compressed or in a tar archive (required)")
	flagSet.StringVar(&rpcURLs, "rpc", "", "comma-separated RPC URLs of two nodes with different operators (required)")
	flagSet.StringVar(&flags.Join.SnapshotURL, "snapshot", "",
		"URL of a tar archive of a node's data directory (plain, lz4, zstd or gzip), for chains without state sync")
	flagSet.StringVar(&flags.Join.SnapshotSHA256, "snapshot-sha256", "", "expected SHA-256 of that archive, in hex")
	flagSet.StringVar(&flags.Join.Stake, "stake", "", "amount that each validator stakes, with its denomination; defaults to one unit of voting power")
	addFlagAlias(flagSet, "snapshot-sha256", "sha256")
	addFlagAlias(flagSet, "join", "chain-id")
	return cmd
}

// verifyChain checks the flags against the running chain, and stores the checksum of its genesis in opts. An
// unreachable URL or node is a configuration error, because a manifest with that address would not work.
func verifyChain(ctx context.Context, opts *devnet.Options) error {
	err := func() error {
		nodes := join.RPCNodes{ChainID: opts.ChainID, Endpoints: opts.Join.RPC, Client: comet.New()}
		if _, err := nodes.FindTrustedBlock(ctx); err != nil {
			return err
		}
		adapter, err := cosmos.New(opts.Profile.Options, opts.ChainID, opts.Join.RPC)
		if err != nil {
			return err
		}
		// A throwaway validator shows whether the chain accepts the keys and addresses that Rollcall generates.
		identity, err := throwawayValidator(adapter)
		if err != nil {
			return err
		}
		if err := adapter.Check(ctx, []chain.Identity{identity}); err != nil {
			return err
		}
		if err := checkOperators(ctx, adapter, opts); err != nil {
			return err
		}
		if opts.Join.Stake != "" {
			if _, err := adapter.Power(opts.Join.Stake); err != nil {
				return err
			}
		}
		if opts.Join.SnapshotURL != "" {
			if err := join.CheckSnapshotURL(ctx, opts.Join.SnapshotURL); err != nil {
				return err
			}
		}
		genesisFile, err := join.DownloadGenesis(ctx, opts.Join.GenesisURL, opts.ChainID) // the last check, because the download may be large
		if err != nil {
			return err
		}
		opts.Join.GenesisSHA256 = join.Digest(genesisFile)
		return nodes.VerifyGenesis(ctx, genesisFile)
	}()
	if fault.HasCode(err, fault.Transient) || fault.HasCode(err, fault.Chain) {
		return fault.New(fault.Config, "%w", err)
	}
	return err
}

// throwawayValidator returns a validator with random keys, for checks that need an account.
func throwawayValidator(adapter *cosmos.Adapter) (chain.Identity, error) {
	generated, err := genesis.NewKeys(rand.Reader)
	if err != nil {
		return chain.Identity{}, err
	}
	validatorKeys, err := keys.Load(generated, "new keys", 0, keys.Entries{Consensus: genesis.ConsensusEntry, Operator: genesis.OperatorEntry})
	if err != nil {
		return chain.Identity{}, err
	}
	return adapter.Identity(validatorKeys)
}
