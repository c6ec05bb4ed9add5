package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// lineRange includes both of its lines.
type lineRange struct{ first, last int }

// changedLines are the new and the edited lines of each file.
type changedLines map[string][]lineRange

// touch reports whether the lines include a part of a mutant.
func (c changedLines) touch(m *mutant) bool {
	return slices.ContainsFunc(c[m.file], func(r lineRange) bool { return r.first <= m.lastLine && m.line <= r.last })
}

// changedSince compares the checkout, including its uncommitted and untracked files, with the commit at which it left a branch.
func changedSince(ctx context.Context, branch string) (changedLines, error) {
	diff, err := git(ctx, "diff", "--merge-base", "--unified=0", "--inter-hunk-context=0", "--find-renames", "--no-prefix", "--no-color", "--no-ext-diff",
		"--end-of-options", branch, "--", "*.go")
	if err != nil {
		return nil, err
	}
	untracked, err := git(ctx, "ls-files", "--others", "--exclude-standard", "--", "*.go")
	if err != nil {
		return nil, err
	}
	lines := readDiff(diff)
	for file := range strings.Lines(untracked) {
		lines[strings.TrimSpace(file)] = []lineRange{{1, math.MaxInt}}
	}
	return lines, nil
}

var hunkHeader = regexp.MustCompile(`^@@ -\S+ \+(\d+)(?:,(\d+))? @@`)

// readDiff reads a unified diff without context. A deletion touches the lines on both of its sides,
// because it may have removed a part of their condition.
func readDiff(diff string) changedLines {
	lines, file := changedLines{}, ""
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSpace(name)
		}
		header := hunkHeader.FindStringSubmatch(line)
		if header == nil {
			continue
		}
		first, _ := strconv.Atoi(header[1]) // the pattern matches only digits
		count, err := strconv.Atoi(header[2])
		switch {
		case err != nil: // git omits a count of 1
			count = 1
		case count == 0:
			count = 2
		}
		lines[file] = append(lines[file], lineRange{first, first + count - 1})
	}
	return lines
}

func git(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
