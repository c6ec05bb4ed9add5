package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// fixed is a mutant that removes one guard of an invariant. It lies in a function of irreversible.go.
type fixed struct {
	id string
	// pattern must match once in the product's source. Its group is the expression to replace.
	pattern string
	// typ is the type of that expression. In replacement, %[2]s stands for the expression.
	typ, replacement string
}

var fixedMutants = []fixed{
	{"unstake-all", `BatchSize: (departure\.NextBatchSize\(\))`, "int", "len(leaving)"},
	{"stake-all", `maxBatchSize := (observed\.Power\.StakeBatchSize\(powers\))`, "int", "len(powers)"},
	{"stop-a-third", `return (3\*\(p\.Live-power\) > 2\*p\.Total)`, "bool", "3*(p.Live-power) >= 2*p.Total"},
	{"send-without-lock", `err := (\w+\.origin\.CheckLock\(ctx\));`, "error", "nil"},
	{"rotate-without-quorum", `err := (rot\.AwaitQuorumWithout\(ctx, ordinal, oldKeyIsUnused\));`, "error", "nil"},
}

// fixedMutants returns the fixed mutants that lie in the scope.
func (p *program) fixedMutants() (inScope []*mutant, err error) {
	all, err := findFixed(fixedMutants, "internal", "steps")
	for _, m := range all {
		if i := slices.IndexFunc(p.files, func(f sourceFile) bool { return f.name == m.file }); i >= 0 {
			m.function = p.files[i].functionAt(m.span)
			inScope = append(inScope, m)
		}
	}
	return inScope, err
}

// findFixed locates the mutants in the source below some directories.
func findFixed(all []fixed, dirs ...string) (found []*mutant, err error) {
	sources := map[string][]byte{}
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				sources[path], err = os.ReadFile(path)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	for _, f := range all {
		matches := f.matches(sources)
		if len(matches) != 1 {
			return nil, fmt.Errorf("mutant %s matches %d places instead of one; update its pattern in tools/mutants/fixed.go", f.id, len(matches))
		}
		found = append(found, matches[0])
	}
	return found, nil
}

func (f fixed) matches(sources map[string][]byte) (all []*mutant) {
	pattern := regexp.MustCompile(f.pattern)
	for file, source := range sources {
		for _, match := range pattern.FindAllSubmatchIndex(source, -1) {
			at := span{match[2], match[3]}
			original := oneLine(source[at.from:at.to])
			lineAt := func(offset int) int { return bytes.Count(source[:offset], []byte("\n")) + 1 }
			all = append(all, &mutant{
				id: f.id, file: file, line: lineAt(at.from), lastLine: lineAt(at.to),
				change: "becomes " + strings.ReplaceAll(f.replacement, "%[2]s", original), original: original, span: at, parts: []span{at},
				format: "func() " + f.typ + " { if " + probeName + ".Selected(%[1]q) { return " + f.replacement + " }; return %[2]s }()",
			})
		}
	}
	return all
}
