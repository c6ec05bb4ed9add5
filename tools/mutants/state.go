package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// state is the directory from which an interrupted run resumes.
type state string

// openState returns the state for the present source and these settings, so that no result outlives its code or its tests.
func openState(settings string) (state, error) {
	hash := sha256.New()
	fmt.Fprintln(hash, settings)
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "out"}, path):
			return fs.SkipDir
		case !entry.Type().IsRegular() || !isSource(path):
			return nil
		}
		content, err := os.ReadFile(path)
		fmt.Fprintf(hash, "%s %x\n", path, sha256.Sum256(content))
		return err
	})
	if err != nil {
		return "", err
	}
	dir := fmt.Sprintf("out/mutants/%.6x", hash.Sum(nil))
	return state(dir), os.MkdirAll(dir, 0o755)
}

// isSource leaves out logs, and the files that a mutant may write to its working directory.
func isSource(path string) bool {
	return slices.Contains([]string{".go", ".mod", ".yaml"}, filepath.Ext(path)) || strings.Contains(path, "/testdata/")
}

func (s state) path(name string) string { return filepath.Join(string(s), name+".json") }

// read leaves value unchanged if nothing is stored under the name.
func (s state) read(name string, value any) error {
	raw, err := os.ReadFile(s.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return json.Unmarshal(raw, value)
}

func (s state) write(name string, value any) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return atomicfile.Write(s.path(name), raw)
}
