package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	probeName = "mutantprobe"
	probePath = modulePath + "/tools/mutants/probe"
)

var packageClause = regexp.MustCompile(`(?m)^package \w+`)

// writeOverlay writes the files that contain the mutants, and returns the file for go's -overlay flag.
func writeOverlay(dir string, all []*mutant) (string, error) {
	byFile := map[string][]*mutant{}
	for _, m := range all {
		byFile[m.file] = append(byFile[m.file], m)
	}
	replace := map[string]string{}
	for file, mutants := range byFile {
		source, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		original, err := filepath.Abs(file)
		if err != nil {
			return "", err
		}
		replace[original] = filepath.Join(dir, digest(file)+".go")
		if err := os.WriteFile(replace[original], []byte(instrument(string(source), mutants)), 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}

// instrument returns a file's source with a probe for each mutant.
func instrument(source string, mutants []*mutant) string {
	outerFirst := slices.SortedStableFunc(slices.Values(mutants), func(a, b *mutant) int {
		return cmp.Or(cmp.Compare(a.span.from, b.span.from), cmp.Compare(b.span.to, a.span.to))
	})
	header := packageClause.FindStringIndex(source)[1]
	return fmt.Sprintf("%s; import %s %q%s", source[:header], probeName, probePath, render(source, span{header, len(source)}, outerFirst))
}

// render returns the text of a span with the probes of the mutants in it.
func render(source string, within span, mutants []*mutant) string {
	var text strings.Builder
	for i, m := range mutants {
		if !within.contains(m.span) {
			continue
		}
		arguments := []any{m.id}
		for _, part := range m.parts {
			arguments = append(arguments, render(source, part, mutants[i+1:]))
		}
		text.WriteString(source[within.from:m.span.from])
		fmt.Fprintf(&text, m.format, arguments...)
		within.from = m.span.to
	}
	return text.String() + source[within.from:within.to]
}
