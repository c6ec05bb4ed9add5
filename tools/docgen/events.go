package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const eventsFile = "api/v1alpha1/events.go"

// constant is a constant with a string literal, and its comment.
type constant struct{ name, value, comment string }

// constantGroup is a const block, and its comment.
type constantGroup struct {
	comment   string
	constants []constant
}

func writeEvents(p *page, repo fs.FS) error {
	groups, err := readConstants(repo, eventsFile)
	if err != nil {
		return err
	}
	p.paragraph("# Events")
	p.paragraph("`kubectl describe vnet NAME` shows a network's events. The Go package `api/v1alpha1` has a constant for each reason.")
	for _, g := range groups {
		p.paragraph("## " + strings.TrimSuffix(g.comment, "."))
		var rows [][]string
		for _, c := range g.constants {
			rows = append(rows, []string{code(c.value), plain(c.comment)})
		}
		p.table(rows, "reason", "meaning")
	}
	p.paragraph("## Failed runs")
	p.paragraph("A run that fails while it holds the lock records a warning with the name of its [exit code](exit-codes.md).")
	var rows [][]string
	for _, c := range fault.Codes {
		if c.Code != fault.OK {
			rows = append(rows, []string{code(c.Name), strconv.Itoa(int(c.Code))})
		}
	}
	p.table(rows, "reason", "exit code")
	return nil
}

func readConstants(repo fs.FS, path string) (groups []constantGroup, err error) {
	text, err := fs.ReadFile(repo, path)
	if err != nil {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	for _, d := range file.Decls {
		block, ok := d.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST {
			continue
		}
		g := constantGroup{comment: strings.TrimSpace(block.Doc.Text())}
		for _, s := range block.Specs {
			if spec, ok := s.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				g.constants = append(g.constants, constant{spec.Names[0].Name, stringLiteral(spec.Values[0]), strings.TrimSpace(spec.Comment.Text())})
			}
		}
		groups = append(groups, g)
	}
	return groups, nil
}

// stringLiteral returns the value of a string literal, and "" for any other expression.
func stringLiteral(e ast.Expr) (value string) {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		value, _ = strconv.Unquote(literal.Value) // the parser has accepted it
	}
	return value
}
