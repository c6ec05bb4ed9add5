package main

import (
	"embed"
	"strings"
	"text/template"
)

//go:embed forms/*.yaml
var formFiles embed.FS

// parseForms parses the files in forms/. They use [[ ]], because {{ }} belongs to Argo and Helm.
func parseForms() (*template.Template, error) {
	forms := template.New("").Delims("[[", "]]")
	return forms.Funcs(template.FuncMap{
		// include renders another form as a block with the given indentation.
		"include": func(name string, data any, spaces int) (string, error) {
			var b strings.Builder
			err := forms.ExecuteTemplate(&b, name, data)
			return indent(spaces, b.String()), err
		},
		"indent": indent, "join": strings.Join, "deadline": deadlineSeconds, "yamlDefault": yamlDefault, "yamlEnum": yamlEnum, "yamlName": yamlName,
	}).ParseFS(formFiles, "forms/*.yaml")
}

// indent indents each line that is not empty, and removes the line breaks around the text.
func indent(spaces int, text string) string {
	lines := strings.Split(strings.Trim(text, "\n"), "\n")
	for i, line := range lines {
		if line != "" {
			lines[i] = strings.Repeat(" ", spaces) + line
		}
	}
	return strings.Join(lines, "\n")
}
