package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// alias makes a flag accept the name that it has in a related command.
func alias(set *pflag.FlagSet, name, other string) {
	set.Lookup(name).Usage += " (or --" + other + ")"
	normalize := set.GetNormalizeFunc()
	set.SetNormalizeFunc(func(set *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == other {
			given = name
		}
		return normalize(set, given)
	})
}

// addAliases lets an operation's command accept its values in the forms that related commands use. An image can be
// given as an argument or as a flag.
func addAliases(cmd *cobra.Command, op operation.Operation) {
	set := cmd.Flags()
	if set.Lookup("sha256") != nil {
		alias(set, "sha256", "snapshot-sha256")
	}
	switch {
	case op.Command.Argument == operation.ParamImage:
		set.String(operation.ParamImage, "", "the same as the argument IMAGE")
	case op.Command.Argument == "" && op.Accepts(operation.ParamImage):
		cmd.Use += " [IMAGE]"
		cmd.Args = cobra.MaximumNArgs(1)
	}
}

// normalizeImageArg moves an image from the flag to the argument, or the reverse, to match the operation's
// declaration. It returns the resulting arguments.
func normalizeImageArg(cmd *cobra.Command, op operation.Operation, args []string) ([]string, error) {
	flag := cmd.Flags().Lookup(operation.ParamImage)
	switch positional := op.Command.Argument == operation.ParamImage; {
	case flag == nil:
	case flag.Changed && len(args) > 0:
		return nil, fault.New(fault.Config, "the image is specified twice").Hint("omit --image or the argument")
	case flag.Changed && positional:
		return []string{flag.Value.String()}, nil
	case len(args) > 0 && !positional:
		// Other operations take a validator's name here, which is a valid image name too.
		if !strings.ContainsAny(args[0], ":/") {
			return nil, fault.New(fault.Config, "%s takes no validator, and %q has neither a registry nor a tag", op.Name, args[0]).
				Hint("omit the argument, or specify an image with --image")
		}
		return nil, cmd.Flags().Set(operation.ParamImage, args[0])
	}
	return args, nil
}
