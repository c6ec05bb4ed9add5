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

func (o *options) checkProfile() *cobra.Command {
	var own, node string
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
			c := comparison{node: chain.Endpoint(node)}
			if own != "" || len(args) > 0 {
				p, err := chosen(append(args, "")[0], own)
				if err != nil {
					return err
				}
				c.describe(p)
			}
			if c.title == "" || node == "" {
				if err := o.ofNetwork(cmd, &c); err != nil {
					return err
				}
			}
			return c.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&own, "profile", "", "profile file to use instead of CHAIN")
	cmd.Flags().StringVar(&node, "node", "", "RPC URL of a node; defaults to the network's own nodes")
	return cmd
}

// comparison is what is compared with whom.
type comparison struct {
	title   string // of the options
	options map[string]string
	known   cosmos.Described
	node    chain.Endpoint
	way     []comet.Option // to the node
}

// describe takes what a profile says.
func (c *comparison) describe(p profile.Profile) {
	c.title, c.options = "PROFILE", p.Options
	c.known = cosmos.Described{Program: p.Binary, Keys: []string{p.KeyAlgorithm}}
	if p.AlsoAccepts != "" {
		c.known.Keys = append(c.known.Keys, p.AlsoAccepts)
	}
	c.known.Pause, _ = time.ParseDuration(p.TimeoutCommit) // one of a user's own may be none
}

// ofNetwork fills what is left out from the namespace's network.
func (o *options) ofNetwork(cmd *cobra.Command, c *comparison) error {
	d, n, err := o.read(cmd)
	if err != nil {
		return err
	}
	d.Way = census.NewPodProxy(d.Clients, n)
	if err := d.Use(n); err != nil {
		return err
	}
	a, ok := d.Adapter.(*cosmos.Adapter)
	if !ok {
		return fault.New(fault.Config, "profile check supports only the cosmos adapter, but network %s uses %s", n.Name, n.Spec.Chain.Adapter)
	}
	if c.title == "" {
		c.title, c.options = "NETWORK", n.Spec.Chain.Options
	}
	if c.node != "" {
		return nil
	}
	c.way = []comet.Option{comet.Through(d.Way)}
	return a.Ask(cmd.Context(), func(e chain.Endpoint, _ chain.Node) error {
		c.node = e
		return nil
	})
}

func (c *comparison) run(ctx context.Context, out io.Writer) error {
	is, err := comet.New(c.way...).Status(ctx, c.node)
	if err != nil {
		return err
	}
	a, err := cosmos.New(c.options, is.ChainID, []chain.Endpoint{c.node}, c.way...)
	if err != nil {
		return err
	}
	facts, err := a.Compare(ctx, c.known)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s, a node of chain %s at height %d\n\n", c.node, is.ChainID, is.Height)
	t := newTable(out)
	fmt.Fprintf(t, "FACT\t%s\tNODE\t\n", c.title)
	for _, f := range facts {
		note := ""
		if f.Differs {
			note = "differs"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", f.Name, cmp.Or(f.Configured, "-"), cmp.Or(f.Reported, "not reported"), note)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nNodes do not report coinType or their start command. Each network sets its own block interval.")
	if wrong := cosmos.Mismatches(facts); wrong != "" {
		return fault.New(fault.Config, "the options do not match the node at %s", c.node).Because("%s", wrong)
	}
	return nil
}
