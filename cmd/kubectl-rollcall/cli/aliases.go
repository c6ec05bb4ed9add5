package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// addFlagAlias lets the user write --aliasName for the flag --name. Related commands use different names for the same setting.
func addFlagAlias(set *pflag.FlagSet, name, aliasName string) {
	set.Lookup(name).Usage += " (or --" + aliasName + ")"
	normalize := set.GetNormalizeFunc()
	set.SetNormalizeFunc(func(set *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == aliasName {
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
		addFlagAlias(set, "sha256", "snapshot-sha256")
	}
	switch {
	case op.Command.Argument == operation.ParamImage:
		set.String(operation.ParamImage, "", "the same as the argument IMAGE")
	case op.Command.Argument == "" && op.HasParameter(operation.ParamImage):
		cmd.Use += " [IMAGE]"
		cmd.Args = cobra.MaximumNArgs(1)
	}
}

// normalizeImageArg lets the user give an image either as --image or as a positional argument. It moves the image to whichever of the two the
// operation declares, and returns the resulting positional arguments.
func normalizeImageArg(cmd *cobra.Command, op operation.Operation, args []string) ([]string, error) {
	flag := cmd.Flags().Lookup(operation.ParamImage)
	switch declaredAsArg := op.Command.Argument == operation.ParamImage; {
	case flag == nil:
	case flag.Changed && len(args) > 0:
		return nil, fault.New(fault.Config, "the image is specified twice").WithAdvice("omit --image or the argument")
	case flag.Changed && declaredAsArg:
		return []string{flag.Value.String()}, nil
	case len(args) > 0 && !declaredAsArg:
		// The user may have typed a validator's name, as other commands expect here. Such a name would be a valid image name too, so require a
		// registry or a tag.
		if !strings.ContainsAny(args[0], ":/") {
			return nil, fault.New(fault.Config, "%s takes no validator, and %q has neither a registry nor a tag", op.Name, args[0]).
				WithAdvice("omit the argument, or specify an image with --image")
		}
		return nil, cmd.Flags().Set(operation.ParamImage, args[0])
	}
	return args, nil
}
