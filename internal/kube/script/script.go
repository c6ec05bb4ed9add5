// Package script reads what a container runs from its command line, which may hold a shell script.
//
// A value that the pod's spec does not show stays in the text as a reference, so such text contains "$" or "`".
package script

import (
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// Script is what a container runs.
type Script struct {
	// Commands has the words of each command, with quotes removed and variables expanded. An assignment and a
	// here-document count as commands of one word.
	Commands [][]string

	variables map[string]string
}

var (
	shells              = []string{"sh", "ash", "bash", "dash", "ksh", "zsh"}
	scriptFlag          = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
	kubernetesReference = regexp.MustCompile(`\$\$|\$\(\w+\)`)
)

// Of reads a container's command and arguments. A script that the shell would reject counts as one word.
func Of(container corev1.Container) *Script {
	s, words := commandLine(container)
	s.addCommand(words)
	return s
}

// commandLine returns a script with a container's variables, and the words that the kubelet passes to it.
func commandLine(container corev1.Container) (*Script, []string) {
	s := &Script{variables: map[string]string{}}
	for _, e := range container.Env {
		s.variables[e.Name] = s.expandAsKubernetes(e.Value)
		if e.ValueFrom != nil {
			s.variables[e.Name] = "$" + e.Name
		}
	}
	words := slices.Concat(container.Command, container.Args)
	for i, word := range words {
		words[i] = s.expandAsKubernetes(word)
	}
	return s, words
}

// Text returns the commands as lines, for a search.
func (s *Script) Text() string {
	var text strings.Builder
	for _, words := range s.Commands {
		text.WriteString(strings.Join(words, " ") + "\n")
	}
	return text.String()
}

// Variable returns a variable's value. It is known only if the environment or the script sets it exactly once, without a condition.
func (s *Script) Variable(name string) string {
	if value, isSet := s.variables[name]; isSet {
		return value
	}
	return "$" + name
}

func (s *Script) expandAsKubernetes(text string) string {
	return kubernetesReference.ReplaceAllStringFunc(text, func(reference string) string {
		if reference == "$$" {
			return "$"
		}
		if value, isSet := s.variables[strings.Trim(reference, "$()")]; isSet && len(value) <= maxValue {
			return value
		}
		return reference
	})
}

// maxValue keeps variables that repeat each other from growing without a bound.
const maxValue = 64 << 10

func isShell(word string) bool { return slices.Contains(shells, path.Base(word)) }

// inlineScript returns the script that a command passes to a shell, and that script's arguments. The image's entrypoint may be that shell.
func inlineScript(words []string) (text string, arguments []string, found bool) {
	flag := slices.IndexFunc(words, scriptFlag.MatchString)
	if flag < 0 || flag+1 == len(words) || flag > 0 && !slices.ContainsFunc(words[:flag], isShell) {
		return "", nil, false
	}
	return words[flag+1], words[flag+2:], true
}

// addCommand adds a command, or the commands of its inline script.
func (s *Script) addCommand(words []string) {
	inline, arguments, found := inlineScript(words)
	file, err := syntax.NewParser().Parse(strings.NewReader(inline), "")
	if !found || err != nil {
		s.Commands = append(s.Commands, words)
		return
	}
	s.readVariables(file)
	syntax.Walk(file, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.CallExpr:
			var called []string
			for _, word := range n.Args {
				called = append(called, s.fields(word)...)
			}
			if !slices.Contains(called, inline) { // a variable may hold this script
				s.addCommand(called)
			}
		case *syntax.Assign:
			if n.Name != nil {
				s.Commands = append(s.Commands, []string{n.Name.Value + "=" + s.text(expand.Literal, n.Value)})
			}
		case *syntax.Redirect:
			if n.Hdoc != nil {
				s.Commands = append(s.Commands, []string{s.text(expand.Document, n.Hdoc)})
			}
		}
		return true
	})
	if len(arguments) > 0 { // the script may run them as "$@"
		s.Commands = append(s.Commands, arguments)
	}
}

// readVariables adds the variables that a script sets once, at its top level. Any other assignment makes a variable unknown.
func (s *Script) readVariables(file *syntax.File) {
	counts := map[string]int{}
	for name := range s.variables {
		counts[name] = 1
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		if n, ok := node.(*syntax.Assign); ok && n.Name != nil && !n.Naked {
			counts[n.Name.Value]++
			delete(s.variables, n.Name.Value)
		}
		return true
	})
	for _, statement := range file.Stmts {
		for _, assignment := range unconditionalAssignments(statement) {
			if assignment.Name == nil || assignment.Naked || assignment.Append || counts[assignment.Name.Value] != 1 {
				continue
			}
			if value := s.text(expand.Literal, assignment.Value); len(value) <= maxValue {
				s.variables[assignment.Name.Value] = value
			}
		}
	}
}

func unconditionalAssignments(statement *syntax.Stmt) []*syntax.Assign {
	switch command := statement.Cmd.(type) {
	case *syntax.BinaryCmd:
		if command.Op == syntax.AndStmt {
			return unconditionalAssignments(command.X)
		}
	case *syntax.DeclClause:
		return command.Args
	case *syntax.CallExpr:
		if len(command.Args) == 0 {
			return command.Assigns
		}
	}
	return nil
}

// config expands without running a command or reading a directory.
func (s *Script) config() *expand.Config {
	return &expand.Config{Env: expand.FuncEnviron(func(name string) string {
		if name == "IFS" {
			return " \t\n"
		}
		return s.Variable(name)
	})}
}

func (s *Script) fields(word *syntax.Word) []string {
	fields, err := expand.Fields(s.config(), word)
	if err != nil {
		return []string{source(word)}
	}
	return fields
}

func (s *Script) text(expandWord func(*expand.Config, *syntax.Word) (string, error), word *syntax.Word) string {
	text, err := expandWord(s.config(), word)
	if err != nil {
		return source(word)
	}
	return text
}

func source(word *syntax.Word) string {
	var text strings.Builder
	_ = syntax.NewPrinter().Print(&text, word) // a Builder accepts every write
	return text.String()
}
