package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const modulePath = "github.com/rollcall-dev/rollcall"

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Export string
	GoFiles, Deps      []string
	DepOnly            bool
}

// dirOf returns the directory of a package relative to the repository root; empty for another project's package.
func dirOf(importPath string) string {
	importPath, _, _ = strings.Cut(importPath, " ") // "p [q.test]" is p, compiled for the tests of q
	if rest, ok := strings.CutPrefix(importPath, modulePath); ok {
		return filepath.Clean("." + rest)
	}
	return ""
}

// goList runs go list.
func goList(ctx context.Context, patterns []string, flags ...string) (packages []listedPackage, err error) {
	const fields = "-json=ImportPath,Export,GoFiles,Deps,DepOnly"
	list := exec.CommandContext(ctx, "go", slices.Concat([]string{"list", fields}, flags, patterns)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// program has the types of some packages. It reads the repository's packages from their source,
// because their export data would cost a second compilation of the product.
type program struct {
	fset    *token.FileSet
	own     map[string]*types.Package
	foreign types.Importer
	// scope are the requested packages without the exclusions, and files their source.
	scope []listedPackage
	files []sourceFile
}

// Import implements types.Importer.
func (p *program) Import(path string) (*types.Package, error) {
	if own := p.own[path]; own != nil {
		return own, nil
	}
	return p.foreign.Import(path)
}

func load(ctx context.Context, patterns []string) (*program, error) {
	packages, err := goList(ctx, patterns, "-deps") // each package follows its imports
	if err != nil {
		return nil, err
	}
	p := &program{fset: token.NewFileSet(), own: map[string]*types.Package{}}
	if p.foreign, err = foreignImporter(ctx, p.fset, packages); err != nil {
		return nil, err
	}
	for _, listed := range packages {
		dir := dirOf(listed.ImportPath)
		if dir == "" {
			continue
		}
		checked, files, err := p.check(listed, os.ReadFile)
		if err != nil {
			return nil, err
		}
		p.own[listed.ImportPath] = checked
		if !listed.DepOnly && exclusions[dir] == "" {
			p.scope, p.files = append(p.scope, listed), append(p.files, files...)
		}
	}
	slices.SortFunc(p.files, func(a, b sourceFile) int { return strings.Compare(a.name, b.name) })
	return p, nil
}

// foreignImporter reads the export data of the packages that belong to other projects.
func foreignImporter(ctx context.Context, fset *token.FileSet, packages []listedPackage) (types.Importer, error) {
	var paths []string
	for _, p := range packages {
		if dirOf(p.ImportPath) == "" {
			paths = append(paths, p.ImportPath)
		}
	}
	compiled, err := goList(ctx, paths, "-export")
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for _, p := range compiled {
		exports[p.ImportPath] = p.Export
	}
	return importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }), nil
}

func (p *program) inScope(dir string) bool {
	return slices.ContainsFunc(p.scope, func(listed listedPackage) bool { return dirOf(listed.ImportPath) == dir })
}

// mutants returns every mutant of the scope, except in generated files.
func (p *program) mutants() (all []*mutant) {
	for _, f := range p.files {
		if !ast.IsGenerated(f.syntax) {
			all = append(all, f.mutants()...)
		}
	}
	identify(all)
	return all
}

// sourceFile is a parsed file with its types.
type sourceFile struct {
	name   string // relative to the repository root
	source []byte
	syntax *ast.File
	fset   *token.FileSet
	info   *types.Info
}

// check parses a package and infers its types.
func (p *program) check(listed listedPackage, read func(string) ([]byte, error)) (checked *types.Package, files []sourceFile, err error) {
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	var trees []*ast.File
	for _, name := range listed.GoFiles {
		f := sourceFile{name: filepath.Join(dirOf(listed.ImportPath), name), fset: p.fset, info: info}
		if f.source, err = read(f.name); err != nil {
			return nil, nil, err
		}
		if f.syntax, err = parser.ParseFile(p.fset, f.name, f.source, parser.SkipObjectResolution|parser.ParseComments); err != nil {
			return nil, nil, err
		}
		files, trees = append(files, f), append(trees, f.syntax)
	}
	checked, err = (&types.Config{Importer: p}).Check(listed.ImportPath, p.fset, trees, info)
	return checked, files, err
}
