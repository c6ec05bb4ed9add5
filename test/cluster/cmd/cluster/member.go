package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/cluster"
)

// newMemberFaults are the commands that act on the link of a cluster that was created with --member.
func newMemberFaults(f *flags) []*cobra.Command {
	var onlyAPIServer bool
	cut := &cobra.Command{
		Use: "cut", Short: "Disconnect a member from the other members and the host; its processes continue", Args: cobra.NoArgs,
		RunE: f.onCluster(func(c *cluster.Cluster, cmd *cobra.Command, _ []string) error {
			return c.Cut(cmd.Context(), onlyAPIServer)
		}),
	}
	cut.Flags().BoolVar(&onlyAPIServer, "api-server", false, "disconnect only the API server; pods still reach each other")
	return []*cobra.Command{cut, {
		Use: "heal", Short: "Undo the cut of a member", Args: cobra.NoArgs,
		RunE: f.onCluster(func(c *cluster.Cluster, cmd *cobra.Command, _ []string) error { return c.Heal(cmd.Context()) }),
	}, {
		Use: "delay DURATION", Short: "Delay the packets that a member sends to other members; 0 ends the delay", Args: cobra.ExactArgs(1),
		RunE: f.onCluster(func(c *cluster.Cluster, cmd *cobra.Command, args []string) error {
			d, err := time.ParseDuration(args[0])
			if err != nil || d < 0 || d > 10*time.Second {
				return fmt.Errorf("%w: delay %q: use a duration from 0 to 10s, such as 50ms", errUsage, args[0])
			}
			return c.Delay(cmd.Context(), d)
		}),
	}}
}
