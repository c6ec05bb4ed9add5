package remedy_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// written matches the beginning of a command of the plugin.
var written = regexp.MustCompile(`kubectl[ -]rollcall `)

// isHelp reports whether a node is documentation, which is the same for every caller.
func isHelp(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.Field: // its tag describes a variable
		return true
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		return ok && slices.Contains([]string{"Example", "Long", "Notes", "Description"}, key.Name)
	case *ast.ValueSpec:
		return strings.HasSuffix(n.Names[0].Name, "Help")
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		return ok && method.Sel.Name == "StringVar"
	}
	return false
}

func writtenCommands(t *testing.T, path string, source any) (places []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	ast.Inspect(file, func(node ast.Node) bool {
		if literal, ok := node.(*ast.BasicLit); ok && written.MatchString(literal.Value) {
			places = append(places, files.Position(literal.Pos()).String())
		}
		return !isHelp(node)
	})
	return places
}

func TestNoCommandIsWrittenAsAString(t *testing.T) {
	t.Parallel()
	require.Len(t, writtenCommands(t, "sample.go", `package p; var a = "run: kubectl rollcall " + b`), 1)
	for _, dir := range []string{"cmd", "internal", "steps"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("..", "..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				assert.Empty(t, writtenCommands(t, path, nil), "the command would lack the user's flags; pass a remedy.Command as an argument")
			}
			return err
		}))
	}
}
