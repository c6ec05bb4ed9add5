//go:build !unix

package filelock

import (
	"errors"
	"os"
)

// Lock fails on this system.
func Lock(*os.File, Mode) error { return errors.ErrUnsupported }
