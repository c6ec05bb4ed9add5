package cli

import (
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/version"
)

// versionResult is the output of version.
type versionResult struct {
	Version   string `json:"version"`
	GoVersion string `json:"goVersion"`
	Platform  string `json:"platform"`
}

func (versionResult) writeText(w io.Writer) error {
	_, err := fmt.Fprintln(w, version.String())
	return err
}

func versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the plugin's version",
		Long:  `Prints the plugin's version. "kubectl rollcall doctor" shows the image that the cluster runs.`,
		Args:  cobra.NoArgs,
	}
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return output.print(cmd.OutOrStdout(), versionResult{version.Version, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH})
	}
	return cmd
}
