package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
)

// DefaultGenesis has a chain's program write the default genesis of a new chain, and puts it
// into the folder out. Settings that no node could read are refused here, before there is
// anything.
func DefaultGenesis(ctx context.Context, c Config, chainID, out string) error {
	if err := CheckSettings(c.Settings); err != nil {
		return err
	}
	program, err := findProgram(c.Program)
	if err != nil {
		return err
	}
	if err := makeFiles(ctx, program, c.Init, "genesis", chainID, c.defaultsDir()); err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(c.defaultsDir(), "config", "genesis.json"))
	if err != nil {
		return fmt.Errorf("read the genesis that %s generated: %w", c.Program, err)
	}
	return atomicfile.Write(filepath.Join(out, "genesis.json"), text)
}

// authorities are the public ones, for who is asked by https. Many chains' images have none.
const authorities = "/etc/ssl/certs/ca-certificates.crt"

// Install copies this program into a folder, for a container whose image hasn't got it, and
// the public authorities of its own image, if they are there.
func Install(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the rollcall-node binary: %w", err)
	}
	if err := copyFile(self, filepath.Join(dir, "rollcall-node"), 0o755); err != nil {
		return fmt.Errorf("copy the rollcall-node binary: %w", err)
	}
	err = copyFile(authorities, filepath.Join(dir, filepath.Base(authorities)), 0o644)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("copy the CA certificates: %w", err)
	}
	return nil
}

// copyFile replaces a file, and never writes into it: a container that is started again finds
// the copy that runs.
func copyFile(path, to string, mode fs.FileMode) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	now, err := os.OpenFile(to+".new", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(now, from)
	if err := errors.Join(err, now.Close()); err != nil {
		return err
	}
	return os.Rename(to+".new", to)
}
