package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

var (
	// docsPath matches docs/PAGE.md, docs/PAGE.md#anchor and docs/PAGE.md, "Heading". Its first group is set for
	// the form "owner/repository: docs/PAGE.md", which cites another project.
	docsPath = regexp.MustCompile(`([\w-]+/[\w-]+: )?\b(docs/[\w/-]+\.md)(?:#([\w-]+)|, \\?"([^"\\]+))?`)

	heading     = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN_ -]`)
)

func checkLinks(repo fs.FS, name string, source []byte) []finding {
	var findings []finding
	check := func(offset int, file, anchor string) {
		if problem := resolve(repo, file, anchor); problem != "" {
			findings = append(findings, finding{offset, problem})
		}
	}
	if kindOf(name) != markdown {
		for _, at := range docsPath.FindAllIndex(source, -1) {
			if groups := docsPath.FindStringSubmatch(string(source[at[0]:at[1]])); groups[1] == "" {
				check(at[0], groups[2], groups[3]+anchorOf(groups[4]))
			}
		}
		return findings
	}
	prose := bytes.Clone(source)
	hideMatches(prose, codeBlock)
	hideMatches(prose, codeSpan)
	for _, at := range linkTarget.FindAllSubmatchIndex(prose, -1) {
		file, anchor, _ := strings.Cut(string(prose[at[2]:at[3]]), "#")
		switch {
		case file == "":
			check(at[0], name, anchor)
		case !strings.Contains(file, ":"):
			check(at[0], path.Join(path.Dir(name), file), anchor)
		}
	}
	return findings
}

// resolve describes why a link is broken, or returns "".
func resolve(repo fs.FS, file, anchor string) string {
	if _, err := fs.Stat(repo, file); err != nil {
		return file + " does not exist"
	}
	if anchor == "" || kindOf(file) != markdown {
		return ""
	}
	source, err := fs.ReadFile(repo, file)
	if err != nil {
		return err.Error()
	}
	hideMatches(source, codeBlock)
	seen := map[string]int{}
	for _, groups := range heading.FindAllSubmatch(source, -1) {
		base := anchorOf(string(groups[1]))
		candidate := base
		if seen[base] > 0 {
			candidate = fmt.Sprintf("%s-%d", base, seen[base])
		}
		if candidate == anchor {
			return ""
		}
		seen[base]++
	}
	return fmt.Sprintf("%s has no heading #%s", file, anchor)
}

// anchorOf returns the anchor that GitHub gives a heading.
func anchorOf(title string) string {
	title = punctuation.ReplaceAllString(linkTarget.ReplaceAllString(title, ""), "")
	return strings.ReplaceAll(strings.ToLower(title), " ", "-")
}
