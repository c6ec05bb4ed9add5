package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// outputBlock matches a console block. Its first group is the file that the comment before it names.
var outputBlock = regexp.MustCompile("(?m)^(?: *<!-- output: (\\S+) -->\n)?( *)```console\n((?s:.*?)\n) *```")

// checkOutput reports a console block that is not an excerpt of a file that a test records. A line
// "..." stands for omitted lines. A command is compared only if the file has commands.
func checkOutput(repo fs.FS, name string, source []byte) (findings []finding) {
	if path.Ext(name) != ".md" {
		return nil
	}
	for _, m := range outputBlock.FindAllSubmatchIndex(source, -1) {
		if m[2] < 0 {
			findings = append(findings, finding{m[0], "a console block needs the comment <!-- output: FILE --> with a file that a test records"})
			continue
		}
		file, indent, block := string(source[m[2]:m[3]]), string(source[m[4]:m[5]]), string(source[m[6]:m[7]])
		recorded, err := fs.ReadFile(repo, file)
		if err != nil {
			findings = append(findings, finding{m[0], file + " does not exist"})
		} else if line, stale := firstStale(trimmedLines(block, indent), trimmedLines(string(recorded), "")); stale {
			findings = append(findings, finding{m[0], fmt.Sprintf("%s does not have the line %q there", file, line)})
		}
	}
	return findings
}

func trimmedLines(text, indent string) (lines []string) {
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimRight(strings.TrimPrefix(line, indent), " \n"))
	}
	return lines
}

// firstStale returns the first line of an excerpt that the recording lacks, or has in another order.
func firstStale(excerpt, recorded []string) (line string, stale bool) {
	isCommand := func(line string) bool { return strings.HasPrefix(line, "$ ") }
	hasCommands := slices.ContainsFunc(recorded, isCommand)
	for _, line := range excerpt {
		if strings.TrimSpace(line) == "..." || isCommand(line) && !hasCommands {
			continue
		}
		i := slices.Index(recorded, line)
		if i < 0 {
			return line, true
		}
		recorded = recorded[i+1:]
	}
	return "", false
}
