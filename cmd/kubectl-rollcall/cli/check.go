package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func (o *options) checkProfile() *cobra.Command {
	var own, node string
	cmd := &cobra.Command{
		Use:   "check [CHAIN]",
		Short: "Compare what is known of a chain, or the options of the namespace's network, with a running node",
		Long: `Asks a node for all that it tells of its chain and prints both side by side. Without
CHAIN the options of the namespace's network are compared, without --node that network's
own nodes are asked. It ends with 2 if a validator with these options would fail.`,
		Example: `  kubectl rollcall profile check osmosis --node https://rpc.example.com
  kubectl rollcall -n osmosis profile check`,
		Args: cobra.MaximumNArgs(1),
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
	cmd.Flags().StringVar(&own, "profile", "", "file with a profile instead of CHAIN")
	cmd.Flags().StringVar(&node, "node", "", "address of a node's RPC; the network's own nodes by default")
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
	d.Way = newPodProxy(d.Clients, n)
	if err := d.Use(n); err != nil {
		return err
	}
	a, ok := d.Adapter.(*cosmos.Adapter)
	if !ok {
		return fault.New(fault.Config, "only options of the chain adapter cosmos can be compared, network %s has %s", n.Name, n.Spec.Chain.Adapter)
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
	t := tabwriter.NewWriter(out, 2, 4, 2, ' ', 0)
	fmt.Fprintf(t, "FACT\t%s\tNODE\t\n", c.title)
	for _, f := range facts {
		note := ""
		if f.Differs {
			note = "differs"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", f.Name, cmp.Or(f.Says, "-"), cmp.Or(f.Told, "not told"), note)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nNo node tells coinType, nor how its program is started. Each network sets its own time between blocks.")
	if wrong := cosmos.Line(facts); wrong != "" {
		return fault.New(fault.Config, "%s says otherwise: %s", c.node, wrong)
	}
	return nil
}
