// Doclint checks the documentation and all other text that users read.
//
//	go run ./tools/doclint [-write] [PATH...]
//
// It runs in the repository's root, and checks the given files and directories, or everything. It reports:
//
//   - a Markdown link, or a docs/ path in product code or a manifest, whose file or heading does not exist;
//   - a non-standard term (see terms.go) in user-facing text (see text.go);
//   - a console block that differs from the transcript that a test records (see output.go).
//
// With -write, it first fills the console blocks from their transcripts.
package main

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

func main() {
	write := flag.Bool("write", false, "fill the console blocks from their transcripts")
	flag.Parse()
	findings, err := run(*write, flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "doclint:", err)
		os.Exit(2)
	}
	for _, line := range findings {
		fmt.Println(line)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

func run(write bool, paths []string) ([]string, error) {
	if write {
		if err := fill(".", paths); err != nil {
			return nil, err
		}
	}
	return lint(os.DirFS("."), paths)
}

// finding is a problem at a byte offset of a file.
type finding struct {
	offset  int
	message string
}

// buildOutput lists the directories that hold no source.
var buildOutput = []string{".git", "bin", "dist", "out"}

// lint checks the files below paths, and returns one line for each finding.
func lint(repo fs.FS, paths []string) ([]string, error) {
	var lines []string
	err := walk(repo, paths, func(name string) error {
		found, err := lintFile(repo, name)
		lines = append(lines, found...)
		return err
	})
	return lines, err
}

// fill rewrites the pages below paths that have a stale console block.
func fill(root string, paths []string) error {
	repo := os.DirFS(root)
	return walk(repo, paths, func(name string) error {
		if kindOf(name) != markdown {
			return nil
		}
		source, err := fs.ReadFile(repo, name)
		if err != nil {
			return err
		}
		if filled, stale, _ := fillOutput(repo, source); len(stale) > 0 {
			return os.WriteFile(filepath.Join(root, name), filled, 0o600) // the file keeps its mode
		}
		return nil
	})
}

// walk calls each for every file below paths that has text for users.
func walk(repo fs.FS, paths []string, each func(name string) error) error {
	if len(paths) == 0 {
		paths = []string{"."}
	}
	visit := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (slices.Contains(buildOutput, name) || entry.Name() == "testdata"):
			return fs.SkipDir
		case entry.IsDir() || kindOf(name) == ignored:
			return nil
		}
		return each(name)
	}
	for _, root := range paths {
		if err := fs.WalkDir(repo, filepath.ToSlash(filepath.Clean(root)), visit); err != nil {
			return err
		}
	}
	return nil
}

func lintFile(repo fs.FS, name string) ([]string, error) {
	source, err := fs.ReadFile(repo, name)
	if err != nil {
		return nil, err
	}
	text, err := userText(name, source)
	if err != nil {
		return nil, err
	}
	findings := slices.Concat(checkTerms(text), checkLinks(repo, name, source))
	if kindOf(name) == markdown {
		_, stale, broken := fillOutput(repo, source)
		findings = slices.Concat(findings, stale, broken)
	}
	slices.SortStableFunc(findings, func(a, b finding) int { return cmp.Compare(a.offset, b.offset) })
	var lines []string
	for _, f := range findings {
		lines = append(lines, fmt.Sprintf("%s:%d: %s", name, 1+bytes.Count(source[:f.offset], []byte("\n")), f.message))
	}
	return lines, nil
}
