package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/cluster"
)

func newNode(f *flags) *cobra.Command {
	node := &cobra.Command{
		Use:   "node",
		Short: "Make worker nodes fail, and restore them",
		Long: `Makes worker nodes of a cluster that was created with --nodes fail, and restores
them. Kubernetes marks a failed node as not ready after 20 seconds, and evicts
its pods 20 seconds later.`,
		Example: "  cluster node kill worker-2\n  cluster node restore worker-2 --wait",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("%w: node %s: use cut, freeze, kill or restore", errUsage, args[0])
			}
			return cmd.Help()
		},
	}
	for _, a := range []struct {
		name  string
		fault cluster.Fault
		short string
	}{
		{"cut", cluster.Cut, "Disconnect nodes from the network; their processes continue"},
		{"freeze", cluster.Frozen, "Disconnect nodes and stop all their processes, like a paused virtual machine"},
		{"kill", cluster.Killed, "Power nodes off; their images and volumes stay"},
	} {
		node.AddCommand(&cobra.Command{
			Use: a.name + " NODE...", Short: a.short, Args: cobra.MinimumNArgs(1),
			RunE: f.onCluster(func(c *cluster.Cluster, cmd *cobra.Command, args []string) error {
				return c.Fail(cmd.Context(), a.fault, args)
			}),
		})
	}
	var wait bool
	restore := &cobra.Command{
		Use: "restore NODE...", Short: "Undo any fault of nodes", Args: cobra.MinimumNArgs(1),
		RunE: f.onCluster(func(c *cluster.Cluster, cmd *cobra.Command, args []string) error {
			return c.Restore(cmd.Context(), args, wait)
		}),
	}
	restore.Flags().BoolVar(&wait, "wait", false, "wait until Kubernetes reports the nodes as ready")
	node.AddCommand(restore)
	return node
}

// parseCount reads the value of --nodes or --zones; 0 if it is empty.
func parseCount(flag, s string) (int, error) {
	s = strings.TrimSpace(s)
	if s == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%w: --%s (variable %s) is %q: use a number from 1 to %d", errUsage, flag, strings.ToUpper(flag), s, cluster.MaxNodes)
	}
	return n, nil
}
