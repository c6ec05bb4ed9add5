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
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
	DepOnly                 bool
}

// generate returns all mutants of the areas, by area.
func generate(ctx context.Context, all []area) (map[string][]*mutant, error) {
	byFile, err := areasByFile(all)
	if err != nil {
		return nil, err
	}
	dirs := map[string]bool{}
	for file := range byFile {
		dirs["./"+filepath.Dir(file)] = true
	}
	packages, err := listPackages(ctx, slices.Sorted(maps.Keys(dirs)))
	if err != nil {
		return nil, err
	}
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(packages[path].Export) })
	var mutants []*mutant
	for _, path := range slices.Sorted(maps.Keys(packages)) {
		if packages[path].DepOnly {
			continue
		}
		files, err := check(packages[path], fset, imports)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			if byFile[f.name] != "" {
				mutants = append(mutants, f.mutants()...)
			}
		}
	}
	identify(mutants)
	byArea := map[string][]*mutant{}
	for _, m := range mutants {
		m.area = byFile[m.file]
		byArea[m.area] = append(byArea[m.area], m)
	}
	return byArea, nil
}

// listPackages returns the packages in some directories and their dependencies, by import path.
func listPackages(ctx context.Context, dirs []string) (map[string]listedPackage, error) {
	list := exec.CommandContext(ctx, "go", append([]string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles,DepOnly"}, dirs...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	packages := map[string]listedPackage{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		packages[p.ImportPath] = p
	}
	return packages, nil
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
func check(p listedPackage, fset *token.FileSet, imports types.Importer) (files []sourceFile, err error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	var trees []*ast.File
	for _, name := range p.GoFiles {
		f := sourceFile{fset: fset, info: info}
		if f.name, err = filepath.Rel(root, filepath.Join(p.Dir, name)); err != nil {
			return nil, err
		}
		if f.source, err = os.ReadFile(f.name); err != nil {
			return nil, err
		}
		if f.syntax, err = parser.ParseFile(fset, f.name, f.source, parser.SkipObjectResolution); err != nil {
			return nil, err
		}
		files, trees = append(files, f), append(trees, f.syntax)
	}
	_, err = (&types.Config{Importer: imports}).Check(p.ImportPath, fset, trees, info)
	return files, err
}
