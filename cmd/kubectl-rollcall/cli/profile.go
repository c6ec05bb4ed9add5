package cli

import (
	"cmp"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
)

// profile is the command for chains that are known.
func (o *options) profile() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "profile",
		Short: "Show the chains that `new devnet` knows, and what is known of them",
		Args:  cobra.NoArgs,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "list",
			Short: "List the chains, and those that can't work yet",
			Args:  cobra.NoArgs,
			RunE:  func(cmd *cobra.Command, _ []string) error { return listProfiles(cmd.OutOrStdout()) },
		},
		&cobra.Command{
			Use:     "show CHAIN",
			Short:   "Show what is known of a chain, and where it was read; --profile of `new devnet` takes a file of that form",
			Example: "  kubectl rollcall profile show pocket > mine.yaml",
			Args:    cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				p, err := profile.Find(args[0])
				if err != nil {
					return err
				}
				text, err := yaml.Marshal(p)
				if err != nil {
					return fmt.Errorf("write profile: %w", err)
				}
				_, err = cmd.OutOrStdout().Write(text)
				return err
			},
		},
		o.checkProfile(),
	)
	return cmd
}

func listProfiles(out io.Writer) error {
	all, refused, err := profile.All()
	if err != nil {
		return err
	}
	t := tabwriter.NewWriter(out, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "CHAIN\tPROGRAM\tSTAKES\tDEVNET\tIMAGE")
	for _, p := range all {
		image := cmp.Or(p.Image, "-")
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", p.Name, p.Binary, p.Options["denom"], p.Devnet, image)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nDEVNET likely: its defaults are enough for a network of its own; open: its own scripts set more.\n\nNot yet:")
	for _, r := range refused {
		fmt.Fprintf(t, "  %s\t%s\n", r.Name, r.Why)
	}
	return t.Flush()
}
