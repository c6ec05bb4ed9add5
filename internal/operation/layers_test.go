package operation_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The table exists so that packages under internal can describe operations without their steps.
func TestNoInternalPackageImportsAStep(t *testing.T) {
	t.Parallel()
	const module = `"github.com/rollcall-dev/rollcall/`
	checked := 0
	require.NoError(t, filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		checked++
		for _, i := range file.Imports {
			require.False(t, strings.HasPrefix(i.Path.Value, module+"steps") || strings.HasPrefix(i.Path.Value, module+"cmd"), "%s imports %s", path, i.Path.Value)
		}
		return nil
	}))
	require.Positive(t, checked)
}
