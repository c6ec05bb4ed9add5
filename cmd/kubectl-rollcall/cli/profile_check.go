package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// checkProfileCommand returns the command "profile check". A profile holds the settings of a known chain, such as its denomination.
func (o *globalOptions) checkProfileCommand() *cobra.Command {
	var profileFile, node string
	cmd := &cobra.Command{
		Use:   "check [CHAIN]",
		Short: "Compare a profile, or the network's chain options, with a running node",
		Long: `Queries a node for its chain's parameters and prints them beside the configured values.
Without CHAIN or --profile, the options of the namespace's ValidatorNetwork are compared.
Without --node, that network's own nodes are queried. The exit code is 2 if a validator
with these options would fail.`,
		Example: `  kubectl rollcall profile check osmosis --node https://rpc.example.com
  kubectl rollcall -n osmosis profile check`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeArgs(profileNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := profileComparison{node: chain.Endpoint(node)}
			if profileFile != "" || len(args) > 0 {
				p, err := loadProfile(append(args, "")[0], profileFile)
				if err != nil {
					return err
				}
				c.useProfile(p)
			}
			hasProfile := c.columnTitle != ""
			if !hasProfile || node == "" {
				if err := o.fillFromNetwork(cmd, &c); err != nil {
					return err
				}
			}
			return c.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&profileFile, "profile", "", "profile file to use instead of CHAIN")
	cmd.Flags().StringVar(&node, "node", "", "RPC URL of a node; defaults to the network's own nodes")
	return cmd
}

// profileComparison compares the configured options of a chain with what a chain node reports. The configured options come from a profile or
// from the ValidatorNetwork.
type profileComparison struct {
	columnTitle        string // the heading of the column with the configured values; empty until they are set
	options            map[string]string
	profileDescription cosmos.ExpectedProperties // the binary, key algorithms and commit timeout from the profile
	node               chain.Endpoint
	clientOptions      []comet.Option // the options that the RPC client needs to reach the chain node
}

// useProfile sets the configured values from a profile.
func (c *profileComparison) useProfile(p profile.Profile) {
	c.columnTitle, c.options = "PROFILE", p.Options
	c.profileDescription = cosmos.ExpectedProperties{BinaryName: p.Binary, KeyTypes: []string{p.KeyAlgorithm}}
	if p.OtherKeyAlgorithm != "" {
		c.profileDescription.KeyTypes = append(c.profileDescription.KeyTypes, p.OtherKeyAlgorithm)
	}
	c.profileDescription.BlockInterval, _ = time.ParseDuration(p.TimeoutCommit) // a custom profile may omit it
}

// fillFromNetwork completes the comparison from the ValidatorNetwork. It sets the chain options if the user has named no profile, and picks a
// reachable chain node if the user has not set --node.
func (o *globalOptions) fillFromNetwork(cmd *cobra.Command, c *profileComparison) error {
	session, validatorNetwork, err := o.loadNetwork(cmd)
	if err != nil {
		return err
	}
	session.RPCTransport = census.NewPodProxy(session.Clients, validatorNetwork)
	if err := session.UseNetwork(validatorNetwork); err != nil {
		return err
	}
	adapter, ok := session.Adapter.(*cosmos.Adapter)
	if !ok {
		return fault.New(fault.Config, "profile check supports only the cosmos adapter, but network %s uses %s",
			validatorNetwork.Name, validatorNetwork.Spec.Chain.Adapter)
	}
	if c.columnTitle == "" { // the user has named no profile
		c.columnTitle, c.options = "NETWORK", validatorNetwork.Spec.Chain.Options
	}
	if c.node != "" {
		return nil
	}
	c.clientOptions = []comet.Option{comet.WithTransport(session.RPCTransport)}
	return adapter.TryNodes(cmd.Context(), func(e chain.Endpoint, _ chain.Node) error {
		c.node = e
		return nil
	})
}

// run queries the chain node and prints the comparison as a table. It returns an error if the options do not match the chain.
func (c *profileComparison) run(ctx context.Context, out io.Writer) error {
	status, err := comet.New(c.clientOptions...).Status(ctx, c.node)
	if err != nil {
		return err
	}
	adapter, err := cosmos.New(c.options, status.ChainID, []chain.Endpoint{c.node}, c.clientOptions...)
	if err != nil {
		return err
	}
	facts, err := adapter.Compare(ctx, c.profileDescription)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s, a node of chain %s at height %d\n\n", c.node, status.ChainID, status.Height)
	table := newTable(out)
	fmt.Fprintf(table, "FACT\t%s\tNODE\t\n", c.columnTitle)
	for _, fact := range facts {
		note := ""
		if fact.Differs {
			note = "differs"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", fact.Name, cmp.Or(fact.Configured, "-"), cmp.Or(fact.Reported, "not reported"), note)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nNodes do not report coinType or their start command. Each network sets its own block interval.")
	if mismatches := cosmos.DescribeMismatches(facts); mismatches != "" {
		return fault.New(fault.Config, "the options do not match the node at %s", c.node).Because("%s", mismatches)
	}
	return nil
}
