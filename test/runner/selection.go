package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// selection is a set of test functions.
type selection struct {
	module   string   // its directory; empty for the root module
	packages []string // as for go test
	except   string   // a package to omit, if there are tags
	// tags are build tags, separated by commas. Only the tests that need the last tag are selected,
	// so "integration,long" repeats nothing of "integration", and neither repeats a unit test.
	tags      string
	run, skip string // regular expressions for the names of functions
	subtests  string // the part of go test -run after the function's name
}

func (s selection) moduleDir() string { return cmp.Or(s.module, ".") }

func (s selection) includes(f function) bool {
	inPackages := slices.ContainsFunc(s.packages, func(pattern string) bool {
		pattern = path.Join(s.module, pattern)
		parent, recursive := strings.CutSuffix(pattern, "...")
		return pattern == f.dir() || recursive && strings.HasPrefix(f.dir()+"/", parent)
	})
	if f.module != s.moduleDir() || !inPackages || "./"+f.dir() == s.except {
		return false
	}
	tags := strings.Split(s.tags, ",")
	needsLastTag := s.tags == "" || !f.builtWith(tags[:len(tags)-1])
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(f.name) }
	skipped := s.skip != "" && matches(s.skip)
	return f.builtWith(tags) && needsLastTag && matches(s.run) && !skipped
}

// function is a test function or a fuzz target. Paths are relative to the repository.
type function struct {
	name, file, module string
	constraint         constraint.Expr // nil for none
}

func (f function) dir() string { return path.Dir(f.file) }
func (f function) id() testID  { return testID{Dir: f.dir(), Name: f.name} }

func (f function) builtWith(tags []string) bool {
	return f.constraint == nil || f.constraint.Eval(func(tag string) bool {
		return slices.Contains(tags, tag) || slices.Contains([]string{"unix", runtime.GOOS, runtime.GOARCH}, tag)
	})
}

// findFunctions returns the test functions of every module.
func findFunctions(repository fs.FS) ([]function, error) {
	var all []function
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && hasNoPackages(name):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go") || isForAnotherSystem(name):
			return nil
		}
		functions, err := parseFunctions(repository, name)
		all = append(all, functions...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("find the tests: %w", err)
	}
	return all, nil
}

func hasNoPackages(dir string) bool {
	base := path.Base(dir)
	ignoredByGo := base == "testdata" || strings.HasPrefix(base, "_") || strings.HasPrefix(base, ".")
	return dir != "." && ignoredByGo || slices.Contains([]string{"bin", "out", "dist"}, dir)
}

var systemSuffix = regexp.MustCompile(`_(linux|darwin|windows)_test\.go$`)

func isForAnotherSystem(name string) bool {
	match := systemSuffix.FindStringSubmatch(name)
	return len(match) > 0 && match[1] != runtime.GOOS
}

var testName = regexp.MustCompile(`^(Test|Fuzz)($|[^a-z])`)

func parseFunctions(repository fs.FS, name string) ([]function, error) {
	source, err := fs.ReadFile(repository, name)
	if err != nil {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	f := function{file: name, module: moduleOf(repository, path.Dir(name))}
	f.constraint, err = buildConstraint(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var functions []function
	for _, declaration := range file.Decls {
		d, isFunc := declaration.(*ast.FuncDecl)
		if isFunc && d.Recv == nil && testName.MatchString(d.Name.Name) && d.Name.Name != "TestMain" {
			f.name = d.Name.Name
			functions = append(functions, f)
		}
	}
	return functions, nil
}

func buildConstraint(file *ast.File) (constraint.Expr, error) {
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if comment.Pos() < file.Package && constraint.IsGoBuild(comment.Text) {
				return constraint.Parse(comment.Text)
			}
		}
	}
	return nil, nil
}

func moduleOf(repository fs.FS, dir string) string {
	if _, err := fs.Stat(repository, path.Join(dir, "go.mod")); err == nil || dir == "." {
		return dir
	}
	return moduleOf(repository, path.Dir(dir))
}
