package main

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// consoleBlock has the groups kind, pattern, file, command, indentation and content. The first four come from the comment
// <!-- transcript: FILE --> or <!-- transcript: FILE $ COMMAND -->, whose kind can also be "excerpt" or "excerpt /PATTERN/".
var consoleBlock = regexp.MustCompile("(?m)^(?: *<!-- (transcript|excerpt)(?: /(.+)/)?: (\\S+)(?: (\\$ .*))? -->\n)?( *)```console\n((?:.*\n)*?) *```")

// addedByArgo matches what argo adds to a log: a header, its executor's lines and the pod's name.
var addedByArgo = regexp.MustCompile(`(?m)^(.* argo=true.*\n|Name: .*\n(.*\n)*?Parameters:.*\n( .*\n)*|[a-z0-9-]+-\d+: )`)

var waitingLines = regexp.MustCompile(`(?m)^.* waiting: .*\n`)

// fillOutput returns a page whose console blocks have the content of their transcripts. It reports the blocks
// that it has changed as stale, and those that it cannot fill as broken.
func fillOutput(repo fs.FS, page []byte) (filled []byte, stale, broken []finding) {
	copied := 0
	for _, at := range consoleBlock.FindAllSubmatchIndex(page, -1) {
		groups := consoleBlock.FindStringSubmatch(string(page[at[0]:at[1]]))
		kind, pattern, file, command, indent, content := groups[1], groups[2], groups[3], groups[4], groups[5], groups[6]
		if file == "" {
			broken = append(broken, finding{at[0], "a console block needs the comment <!-- transcript: FILE --> with a file that a test records"})
			continue
		}
		text, err := transcript(repo, file, command)
		if err == nil && kind == "excerpt" {
			text, err = excerpt(text, pattern)
		}
		if err != nil {
			broken = append(broken, finding{at[0], err.Error()})
		} else if want := indented(text, indent); content != want {
			stale = append(stale, finding{at[0], "the block differs from " + file + "; run: go run ./tools/doclint -write"})
			filled, copied = slices.Concat(filled, page[copied:at[12]], []byte(want)), at[13]
		}
	}
	return append(filled, page[copied:]...), stale, broken
}

// transcript returns a whole file, or the first run of a command in it.
func transcript(repo fs.FS, file, command string) (string, error) {
	recorded, err := fs.ReadFile(repo, file)
	if err != nil || command == "" {
		return string(recorded), err
	}
	_, rest, found := strings.Cut("\n"+string(recorded), "\n"+command+"\n")
	if !found {
		return "", fmt.Errorf("%s does not have the line %q", file, command)
	}
	output, _, _ := strings.Cut("\n"+rest, "\n$ ")
	return command + output, nil
}

// excerpt returns the command and the lines that match the pattern. Without a pattern, it omits only the waiting steps.
func excerpt(text, pattern string) (string, error) {
	text = addedByArgo.ReplaceAllString(text+"\n", "")
	if pattern == "" {
		return waitingLines.ReplaceAllString(text, ""), nil
	}
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return "", err
	}
	var kept []string
	matched := false
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case strings.HasPrefix(line, "$ "):
			kept = append(kept, line)
		case selected.MatchString(line):
			kept = append(kept, line)
			matched = true
		}
	}
	if !matched {
		return "", fmt.Errorf("no line matches /%s/", pattern)
	}
	return strings.Join(kept, "\n"), nil
}

// indented also drops trailing spaces, which editors would remove from a page.
func indented(text, indent string) string {
	var block strings.Builder
	for line := range strings.Lines(strings.Trim(text, "\n")) {
		block.WriteString(strings.TrimRight(indent+line, " \n") + "\n")
	}
	return block.String()
}
