package main

import (
	"strings"
)

// page is a Markdown document under construction.
type page struct{ blocks []string }

func (p *page) String() string { return strings.Join(p.blocks, "\n\n") + "\n" }

// paragraph adds Markdown, unless it is empty.
func (p *page) paragraph(text string) {
	text = strings.TrimSpace(text)
	if text != "" {
		p.blocks = append(p.blocks, text)
	}
}

// verbatim adds a code block, unless it is empty.
func (p *page) verbatim(language, text string) {
	text = strings.Trim(text, "\n")
	if text != "" {
		p.paragraph("```" + language + "\n" + text + "\n```")
	}
}

// table adds a table, unless it has no rows.
func (p *page) table(rows [][]string, columns ...string) {
	if len(rows) == 0 {
		return
	}
	lines := []string{tableRow(columns), "|" + strings.Repeat("---|", len(columns))}
	for _, row := range rows {
		lines = append(lines, tableRow(row))
	}
	p.paragraph(strings.Join(lines, "\n"))
}

func tableRow(cells []string) string {
	row := "|"
	for _, cell := range cells {
		for word := range strings.FieldsSeq(cell) {
			row += " " + strings.ReplaceAll(word, "|", `\|`)
		}
		row += " |"
	}
	return row
}

// code formats the non-empty names as a comma-separated list of code spans.
func code(names ...string) string {
	var spans []string
	for _, name := range names {
		if name != "" {
			spans = append(spans, "`"+name+"`")
		}
	}
	return strings.Join(spans, ", ")
}

// link links to the heading with that name in a file, which is empty for the same page.
func link(file, name string) string {
	return "[" + code(name) + "](" + file + "#" + strings.ReplaceAll(name, " ", "-") + ")"
}

// plain escapes text that is not Markdown, so that a placeholder such as <name> stays visible.
func plain(text string) string {
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = strings.NewReplacer("<", `\<`, "*", `\*`).Replace(parts[i])
	}
	return strings.Join(parts, "`")
}
