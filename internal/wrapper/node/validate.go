package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// SkipValidation is a special value for the subcommand parameter of ValidateGenesis, which then accepts any genesis.
const SkipValidation = "none"

// validateCommands are the subcommands that validate a genesis in various Cosmos SDK releases and chains.
var validateCommands = [][]string{{"genesis", "validate"}, {"genesis", "validate-genesis"}, {"validate-genesis"}, {"validate"}}

// ValidateGenesis runs the chain binary to validate the draft genesis in dir, and copies a valid draft to
// genesis.ValidatedFile. It does nothing if there is no draft, which means that the network already has a genesis.
// If subcommand is empty, it tries validateCommands in order.
func ValidateGenesis(ctx context.Context, c Config, subcommand, dir string, log *slog.Logger) error {
	draftPath := filepath.Join(dir, genesis.DraftFile)
	text, err := os.ReadFile(draftPath)
	if errors.Is(err, fs.ErrNotExist) {
		log.Info("nothing to validate: there is no new genesis")
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the new genesis: %w", err)
	}
	if subcommand != SkipValidation {
		if err := c.runValidateCommand(ctx, strings.Fields(subcommand), draftPath, log); err != nil {
			return err
		}
	}
	return atomicfile.Write(filepath.Join(dir, genesis.ValidatedFile), text)
}

// runValidateCommand runs the chain binary's command that validates a genesis. userCommand is the subcommand that the
// user has specified, if any.
func (c Config) runValidateCommand(ctx context.Context, userCommand []string, draftPath string, log *slog.Logger) error {
	binary, err := findBinary(c.BinaryName)
	if err != nil {
		return err
	}
	commands := validateCommands
	if len(userCommand) > 0 {
		commands = [][]string{userCommand}
	}
	for _, words := range commands {
		var scanner logScanner
		output := &outputStream{destination: os.Stderr, scanner: &scanner}
		args := slices.Concat(words, []string{draftPath, "--home", c.defaultsDir()})
		raw, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
		command, printed := filepath.Base(binary)+" "+strings.Join(words, " "), string(raw)
		// For an unknown subcommand, a binary either fails with "unknown command", or prints its help and exits with
		// code 0.
		isUnknownCommand := strings.Contains(printed, "unknown command") || strings.Contains(printed, "Available Commands:")
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("%s: %w", command, context.Cause(ctx))
		case isUnknownCommand && len(userCommand) > 0:
			return fault.New(fault.Config, "%s is not a command", command).WithAdvice("correct --validate in the genesis Job")
		case isUnknownCommand:
			continue
		case err == nil:
			log.Info("the genesis is valid", "command", command)
			return nil
		}
		_, _ = output.Write(raw)
		output.flush()
		return fault.New(fault.Config, "%s rejects the genesis, which was not stored: %s", command, scanner.symptoms().likelyCause()).
			WithAdvice("correct genesis.yaml in ConfigMap chain-settings; "+
				"if the check itself is wrong, add --validate=%s to this container in the genesis Job", SkipValidation)
	}
	log.Warn("the genesis is not validated: the chain binary has none of the usual commands; name its command with --validate",
		"binary", c.BinaryName)
	return nil
}
