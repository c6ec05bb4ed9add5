package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// This file implements the two subcommands of rollcall-node that run in init containers: one generates a chain's
// default genesis, and the other copies rollcall-node into a volume that the pod's containers share.

// DefaultGenesis runs the chain binary to generate a new chain's default genesis, and writes it to outputDir. It first
// checks the node settings, so that invalid TOML is reported before the chain is created.
func DefaultGenesis(ctx context.Context, c Config, chainID, outputDir string) error {
	if err := CheckSettings(c.SettingsDir); err != nil {
		return err
	}
	binary, err := findBinary(c.BinaryName)
	if err != nil {
		return err
	}
	if err := runInit(ctx, binary, c.InitArgs, "genesis", chainID, c.defaultsDir()); err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(c.defaultsDir(), "config", "genesis.json"))
	if err != nil {
		return fmt.Errorf("read the genesis that %s generated: %w", c.BinaryName, err)
	}
	return atomicfile.Write(filepath.Join(outputDir, "genesis.json"), text)
}

// caCertificates is the bundle of public CA certificates for HTTPS requests. Many chain images lack it.
const caCertificates = "/etc/ssl/certs/ca-certificates.crt"

// Install copies the rollcall-node binary into a directory, so that a container with the chain's image can run it.
// It also copies the CA certificates, if this image has them.
func Install(dir string) error {
	executable, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the rollcall-node binary: %w", err)
	}
	if err := copyFile(executable, filepath.Join(dir, "rollcall-node"), 0o755); err != nil {
		return fmt.Errorf("copy the rollcall-node binary: %w", err)
	}
	err = copyFile(caCertificates, filepath.Join(dir, filepath.Base(caCertificates)), 0o644)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("copy the CA certificates: %w", err)
	}
	return nil
}

// copyFile writes a new file and renames it over the destination. After a container restart the destination may be
// a running binary, which cannot be opened for writing.
func copyFile(path, destination string, mode fs.FileMode) error {
	source, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	temp, err := os.OpenFile(destination+".new", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(temp, source)
	if err := errors.Join(err, temp.Close()); err != nil {
		return err
	}
	return os.Rename(destination+".new", destination)
}
