package main

import (
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
)

func writeCommands(p *page, _ fs.FS) error {
	root := cli.Command()
	commands := subcommands(root)
	p.paragraph("# Commands")
	var index [][]string
	for _, c := range commands {
		index = append(index, []string{link("", commandName(c)), plain(c.Short)})
	}
	p.table(index, "`kubectl rollcall`", "purpose")

	// kubectl's own flags are documented upstream, and one has a default that depends on $HOME.
	kubectl := pflag.NewFlagSet("kubectl", pflag.ContinueOnError)
	genericclioptions.NewConfigFlags(false).AddFlags(kubectl)
	p.paragraph("Every command returns the [exit codes](exit-codes.md) of the steps, and accepts kubectl's connection flags, " +
		"such as `--namespace` and `--context`, and:")
	writeFlags(p, without(root.PersistentFlags(), kubectl))

	for _, c := range commands {
		p.paragraph("## " + commandName(c))
		p.verbatim("", c.UseLine())
		if c.Long == "" {
			p.paragraph(plain(c.Short) + ".")
		}
		p.verbatim("", c.Long)
		writeFlags(p, c.NonInheritedFlags())
		p.verbatim("sh", strings.ReplaceAll("\n"+c.Example, "\n  ", "\n"))
	}
	return nil
}

// subcommands returns the visible commands below parent, depth first.
func subcommands(parent *cobra.Command) []*cobra.Command {
	var all []*cobra.Command
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			all = append(append(all, c), subcommands(c)...)
		}
	}
	return all
}

func commandName(c *cobra.Command) string {
	return strings.TrimPrefix(c.CommandPath(), c.Root().CommandPath()+" ")
}

// without returns the flags whose names the other set lacks.
func without(flags, other *pflag.FlagSet) *pflag.FlagSet {
	rest := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.VisitAll(func(f *pflag.Flag) {
		if other.Lookup(f.Name) == nil {
			rest.AddFlag(f)
		}
	})
	return rest
}

func writeFlags(p *page, flags *pflag.FlagSet) {
	var rows [][]string
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		placeholder, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + placeholder)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		value := f.DefValue
		if slices.Contains([]string{"false", "0", "0s", "[]"}, value) {
			value = ""
		}
		rows = append(rows, []string{code(name), code(value), plain(usage)})
	})
	p.table(rows, "flag", "default", "meaning")
}
