package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// area is a part of the safety code, with a sample of its own.
type area struct {
	name string
	size int // of the sample
	// files are patterns of filepath.Glob. A file belongs to the first area that matches it.
	files []string
}

var areas = []area{
	{"quorum", 30, []string{"internal/chain/quorum/*.go"}},
	{"delivery", 40, []string{
		"internal/chain/deliver.go", "internal/chain/inflight.go", "steps/internal/staking/inflight.go", "steps/internal/staking/sender.go",
	}},
	{"proofs", 40, []string{
		"steps/verifyconsensus/verifyconsensus.go", "steps/internal/gate/proof.go", "steps/internal/restart/prover.go",
		"steps/internal/operations/recovery/haltproof.go",
		"steps/internal/operations/handover/silence.go",
	}},
	{"gate", 45, []string{"steps/internal/gate/*.go", "steps/internal/restart/*.go"}},
	{"planners", 55, []string{"internal/plan/*.go", "internal/plan/drift/*.go", "internal/plan/rollout/*.go", "steps/internal/operations/*/plan*.go"}},
}

// presentation are the files of those areas that only format text.
var presentation = []string{
	"internal/plan/count.go", "internal/plan/describe.go", "internal/plan/table.go", "internal/plan/title.go", "internal/plan/drift/report.go",
}

// areasByFile returns the area of each file in scope. A pattern without a match is an error, so that
// moved code does not leave the scope unnoticed.
func areasByFile(all []area) (map[string]string, error) {
	byFile := map[string]string{}
	for _, a := range all {
		for _, pattern := range a.files {
			matches, _ := filepath.Glob(pattern) // an invalid pattern has no match
			if len(matches) == 0 {
				return nil, fmt.Errorf("no file matches %s; update tools/mutants/scope.go", pattern)
			}
			for _, file := range matches {
				if byFile[file] == "" && !strings.HasSuffix(file, "_test.go") && !slices.Contains(presentation, file) {
					byFile[file] = a.name
				}
			}
		}
	}
	return byFile, nil
}
