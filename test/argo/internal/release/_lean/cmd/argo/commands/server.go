package commands

import (
	"errors"

	"github.com/spf13/cobra"
)

// NewServerCommand is one that always fails.
func NewServerCommand() *cobra.Command {
	return &cobra.Command{Use: "server", Hidden: true, DisableFlagParsing: true, RunE: func(*cobra.Command, []string) error {
		return errors.New("this build of Argo Workflows has no server: use ARGO=3.7")
	}}
}
