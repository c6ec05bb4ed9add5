package script

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// Call is a command, with its working directory; empty if the image chooses that.
type Call struct {
	Words []string
	Dir   string
}

// Path returns the file that one of the call's arguments names.
func (c Call) Path(argument string) string {
	if strings.HasPrefix(argument, "/") || strings.HasPrefix(argument, "$") || strings.HasPrefix(argument, "~") {
		return path.Clean(argument)
	}
	return path.Join(c.Dir, argument)
}

// maxCalls ends the reading of a script that calls itself.
const maxCalls = 2000

// Unconditional returns the commands that a container runs at every start, in their order. It follows the script files that
// readFile knows, and ends where a script may end without an error.
func Unconditional(container corev1.Container, readFile func(path string) (text string, found bool)) []Call {
	script, words := commandLine(container)
	run := &execution{Script: script, readFile: readFile, dir: container.WorkingDir, functions: map[string]*syntax.Stmt{}}
	run.call(words)
	return run.calls
}

// execution follows a script without running it.
type execution struct {
	*Script
	readFile  func(path string) (string, bool)
	dir       string
	functions map[string]*syntax.Stmt
	calls     []Call
}

// call records a command, and follows the script that it runs. It reports whether the calling script continues.
func (e *execution) call(words []string) (continues bool) {
	if len(words) == 0 || len(e.calls) == maxCalls {
		return len(words) == 0
	}
	if words[0] == "exec" && len(words) > 1 {
		e.call(words[1:])
		return false
	}
	call := Call{words, e.dir}
	e.calls = append(e.calls, call)
	if body, isFunction := e.functions[words[0]]; isFunction {
		return e.run(body)
	}
	if inline, _, found := inlineScript(words); found {
		e.runText(inline)
	} else if words[0] == "cd" && len(words) == 2 {
		e.dir = call.Path(words[1])
	} else if text, found := e.readFile(call.Path(programOf(words))); found {
		return e.runText(text) || words[0] != "." && words[0] != "source"
	}
	return words[0] != "exit" && words[0] != "return"
}

// programOf returns the file that a command runs, also through a shell.
func programOf(words []string) string {
	if shell := slices.IndexFunc(words, isShell); shell >= 0 || words[0] == "." || words[0] == "source" {
		arguments := words[max(shell, 0)+1:]
		if i := slices.IndexFunc(arguments, func(word string) bool { return !strings.HasPrefix(word, "-") }); i >= 0 {
			return arguments[i]
		}
	}
	return words[0]
}

func (e *execution) runText(text string) (continues bool) {
	file, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	return err != nil || e.run(file.Stmts...)
}

func (e *execution) run(statements ...*syntax.Stmt) (continues bool) {
	return !slices.ContainsFunc(statements, func(statement *syntax.Stmt) bool { return !e.runOne(statement) })
}

func (e *execution) runOne(statement *syntax.Stmt) (continues bool) {
	switch command := statement.Cmd.(type) {
	case *syntax.CallExpr:
		if len(command.Args) == 0 {
			e.assign(command.Assigns)
		}
		return e.call(e.wordsOf(command))
	case *syntax.DeclClause:
		e.assign(command.Args)
	case *syntax.FuncDecl:
		e.functions[command.Name.Value] = command.Body
	case *syntax.Block:
		return e.run(command.Stmts...)
	case *syntax.BinaryCmd:
		if command.Op == syntax.OrStmt || command.Op == syntax.AndStmt && !e.testsNothing(command.X) {
			return e.run(command.X) && e.skip(command.Y)
		}
		return e.run(command.X, command.Y)
	default:
		return e.skip(statement)
	}
	return true
}

// preparations are the commands whose success is no condition that a script's author has meant.
var preparations = []string{"cd", "chmod", "chown", "cp", "echo", "mkdir", "mv", "rm", "set"}

func (e *execution) testsNothing(statement *syntax.Stmt) bool {
	switch command := statement.Cmd.(type) {
	case *syntax.CallExpr:
		words := e.wordsOf(command)
		return !statement.Negated && (len(words) == 0 || slices.Contains(preparations, words[0]))
	case *syntax.BinaryCmd:
		return command.Op == syntax.AndStmt && e.testsNothing(command.X) && e.testsNothing(command.Y)
	case *syntax.DeclClause:
		return true
	}
	return false
}

// skip passes over a statement that may not run, and forgets what it may change. It reports whether every start that succeeds gets past it.
func (e *execution) skip(statement *syntax.Stmt) (continues bool) {
	continues = true
	syntax.Walk(statement, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.Assign:
			if n.Name != nil {
				delete(e.variables, n.Name.Value)
			}
		case *syntax.CallExpr:
			words := append(e.wordsOf(n), "0", "0")
			endsScript := (words[0] == "exit" || words[0] == "return") && words[1] == "0" || words[0] == "exec" && len(n.Args) > 1
			continues = continues && !endsScript && e.functions[words[0]] == nil
			if words[0] == "cd" {
				e.dir = ""
			}
		}
		return true
	})
	return continues
}

func (e *execution) wordsOf(command *syntax.CallExpr) (words []string) {
	for _, word := range command.Args {
		words = append(words, e.fields(word)...)
	}
	return words
}

func (e *execution) assign(assignments []*syntax.Assign) {
	for _, assignment := range assignments {
		if assignment.Name == nil || assignment.Naked {
			continue
		}
		value := e.text(expand.Literal, assignment.Value)
		if delete(e.variables, assignment.Name.Value); !assignment.Append && len(value) <= maxValue {
			e.variables[assignment.Name.Value] = value
		}
	}
}
