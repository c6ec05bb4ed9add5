package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// profileCommand returns the command for chain profiles, which hold the settings of known chains.
func (o *globalOptions) profileCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "profile",
		Short: "List, show and check chain profiles",
		Args:  cobra.NoArgs,
	}
	cmd.AddCommand(
		listProfilesCommand(),
		&cobra.Command{
			Use:               "show CHAIN",
			Short:             "Print a chain's profile with its sources",
			Long:              `Prints a built-in profile as YAML. The flag --profile of "kubectl rollcall new" accepts this format.`,
			Example:           "  kubectl rollcall profile show pocket > mine.yaml",
			Args:              cobra.ExactArgs(1),
			ValidArgsFunction: completeArgs(profileNames),
			RunE: func(cmd *cobra.Command, args []string) error {
				p, err := profile.Find(args[0])
				if err != nil {
					return err
				}
				text, err := yaml.Marshal(p)
				if err != nil {
					return fault.Wrap(err, "cannot encode the profile")
				}
				_, err = cmd.OutOrStdout().Write(text)
				return err
			},
		},
		o.checkProfileCommand(),
	)
	return cmd
}

func listProfilesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the built-in profiles and the unsupported chains",
		Args:  cobra.NoArgs,
	}
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		profiles, unsupported, err := profile.All()
		if err != nil {
			return err
		}
		return output.print(cmd.OutOrStdout(), profileListResult{Profiles: profiles, Unsupported: orEmpty(unsupported)})
	}
	return cmd
}

// profileListResult is the output of profile list.
type profileListResult struct {
	Profiles    []profile.Profile          `json:"profiles"`
	Unsupported []profile.UnsupportedChain `json:"unsupported"`
}

func (r profileListResult) writeText(w io.Writer) error {
	table := newTable(w)
	fmt.Fprintln(table, "CHAIN\tBINARY\tDENOM\tDEVNET\tIMAGE")
	for _, p := range r.Profiles {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", p.Name, p.Binary, p.Options["denom"], p.DevnetStatus, cmp.Or(p.Image, "-"))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprint(w, `
DEVNET is "likely" if the chain's defaults are enough for a devnet, and "open" if the
chain's own scripts configure more than Rollcall does.

Not supported:
`)
	for _, chain := range r.Unsupported {
		fmt.Fprintf(table, "  %s\t%s\n", chain.Name, chain.Reason)
	}
	return table.Flush()
}
