package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/kustomize/kyaml/yaml"
)

// document is a YAML object in which fields can be replaced with Helm template text. Until the
// document is encoded, such text is a numbered marker, which keeps the object valid YAML.
type document struct {
	root     *yaml.Node
	snippets [][]string
}

// child returns the node at a path of mapping keys; nil if there is none.
func child(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		i := index(n, key)
		if i < 0 {
			return nil
		}
		n = n.Content[i+1]
	}
	return n
}

// items returns the elements of the list at a path.
func items(n *yaml.Node, path ...string) []*yaml.Node {
	if list := child(n, path...); list != nil {
		return list.Content
	}
	return nil
}

// index returns the position of a key in a mapping's content, or -1.
func index(mapping *yaml.Node, key string) int {
	for i := 0; mapping != nil && i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// add appends lines of template text to a mapping. INDENT stands for the mapping's indentation.
func (d *document) add(mapping *yaml.Node, lines ...string) {
	mapping.Content = append(mapping.Content, d.marker(lines)...)
}

// replace puts lines of template text in the place of a field, or appends them if it is absent.
func (d *document) replace(mapping *yaml.Node, key string, lines ...string) {
	if i := index(mapping, key); i >= 0 {
		mapping.Content = slices.Replace(mapping.Content, i, i+2, d.marker(lines)...)
		return
	}
	d.add(mapping, lines...)
}

// set gives a field the value of a Helm expression.
func (d *document) set(mapping *yaml.Node, key, expression string) {
	d.replace(mapping, key, fmt.Sprintf("%s: {{ %s | toJson }}", key, expression))
}

// addOptional adds a field that is omitted if the expression is empty.
func (d *document) addOptional(mapping *yaml.Node, key, expression string) {
	d.add(mapping, "{{- with "+expression+" }}", key+": {{ toJson . }}", "{{- end }}")
}

func (d *document) marker(lines []string) []*yaml.Node {
	d.snippets = append(d.snippets, lines)
	return []*yaml.Node{{Kind: yaml.ScalarNode, Value: "HELM-SNIPPET"}, {Kind: yaml.ScalarNode, Value: strconv.Itoa(len(d.snippets) - 1)}}
}

var markerLine = regexp.MustCompile(`(?m)^([ -]*)HELM-SNIPPET: (\d+)$`)

// encode returns the template text. Braces of the source, which belong to Argo, Prometheus or
// Grafana, are escaped.
func (d *document) encode() (string, error) {
	text, err := yaml.String(d.root)
	if err != nil {
		return "", err
	}
	text = markerLine.ReplaceAllStringFunc(strings.ReplaceAll(text, "{{", `{{"{{"}}`), func(line string) string {
		match := markerLine.FindStringSubmatch(line)
		i, _ := strconv.Atoi(match[2]) // the pattern matches only digits
		margin := len(match[1])
		snippet := strings.Join(d.snippets[i], "\n"+strings.Repeat(" ", margin))
		return match[1] + strings.ReplaceAll(snippet, "INDENT", strconv.Itoa(margin))
	})
	if strings.Contains(text, "HELM-SNIPPET") {
		return "", fmt.Errorf("a field with a value from values.yaml is not on a line of its own:\n%s", text)
	}
	return text, nil
}
