package remedy_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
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

func isWrittenCommand(node ast.Node) bool {
	literal, ok := node.(*ast.BasicLit)
	return ok && written.MatchString(literal.Value)
}

// flattening matches the calls that turn advice or an error into a string.
var flattening = regexp.MustCompile(`\b(Error|Format)?Line\(|\.(String|Error)\(\)`)

// isFlattenedWarning reports whether a node logs a warning whose message or error has lost its commands.
func isFlattenedWarning(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok || !strings.HasSuffix(types.ExprString(call.Fun), ".Warn") {
		return false
	}
	for i, arg := range call.Args {
		if (i == 0 || types.ExprString(call.Args[i-1]) == `"error"`) && flattening.MatchString(types.ExprString(arg)) {
			return !strings.Contains(types.ExprString(call), "RemediesAttr(")
		}
	}
	return false
}

func find(t *testing.T, matches func(ast.Node) bool, path string, source any) (places []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	ast.Inspect(file, func(node ast.Node) bool {
		if matches(node) {
			places = append(places, files.Position(node.Pos()).String())
		}
		return !isHelp(node)
	})
	return places
}

func findBelow(t *testing.T, matches func(ast.Node) bool, dirs ...string) (places []string) {
	t.Helper()
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(filepath.Join("..", "..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				places = append(places, find(t, matches, path, nil)...)
			}
			return err
		}))
	}
	return places
}

func TestNoCommandIsWrittenAsAString(t *testing.T) {
	t.Parallel()
	require.Len(t, find(t, isWrittenCommand, "sample.go", `package p; var a = "run: kubectl rollcall " + b`), 1)
	assert.Empty(t, findBelow(t, isWrittenCommand, "cmd", "internal", "steps"), "the command would lack the user's flags; pass a remedy.Command as an argument")
}

func TestNoWarningOfAStepLosesItsCommands(t *testing.T) {
	t.Parallel()
	const sample = `package p; func f() { log.Warn(a.String()); log.Warn("a", "error", step.ErrorLine(err)); log.Warn("a", "error", err) }`
	require.Len(t, find(t, isFlattenedWarning, "sample.go", sample), 2)
	assert.Empty(t, findBelow(t, isFlattenedWarning, "internal/state", "internal/step", "steps"),
		"a command would lack the user's flags; use Session.Warn for advice, and log the error itself")
}
