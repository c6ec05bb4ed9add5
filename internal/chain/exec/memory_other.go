//go:build !linux

package exec

import "errors"

// requireTmpfs always fails, because the check for tmpfs exists only on Linux, where the workflow steps run.
func requireTmpfs(string) error { return errors.New("keys can be held in memory on Linux only") }
