package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// operator is a function of package probe, and the change that it makes.
type operator struct{ probe, change string }

var (
	boundaries = map[token.Token]operator{
		token.LSS: {"Less", "< becomes <="}, token.LEQ: {"AtMost", "<= becomes <"}, token.GTR: {"Greater", "> becomes >="}, token.GEQ: {"AtLeast", ">= becomes >"},
	}
	arithmetic = map[token.Token]operator{
		token.ADD: {"Add", "+ becomes -"}, token.SUB: {"Subtract", "- becomes +"}, token.MUL: {"Multiply", "* becomes /"}, token.QUO: {"Divide", "/ becomes *"},
	}
	updates = map[token.Token]operator{
		token.ADD_ASSIGN: arithmetic[token.ADD], token.INC: arithmetic[token.ADD], token.SUB_ASSIGN: arithmetic[token.SUB], token.DEC: arithmetic[token.SUB],
	}
	connectives = map[token.Token]operator{token.LAND: {"And", "the last && becomes ||"}, token.LOR: {"Or", "the last || becomes &&"}}
	extremes    = map[string]operator{"min": {"Min", "min becomes max"}, "max": {"Max", "max becomes min"}}
	negation    = operator{"Negate", "is negated"}
	deletion    = operator{"Skip", "is deleted"}
	removal     = operator{"Never", "is never true"}
)

// mutator collects the mutants of one function.
type mutator struct {
	sourceFile
	function string
	found    []*mutant
}

// mutants returns a file's mutants. Of two with the same span, the one that wraps the other comes first.
func (f sourceFile) mutants() (all []*mutant) {
	for _, d := range f.syntax.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil && !formatsText(fn) {
			m := &mutator{sourceFile: f, function: nameOf(fn)}
			ast.Inspect(fn.Body, m.visit)
			all = append(all, m.found...)
		}
	}
	return all
}

// nameOf returns a function's name, preceded by its receiver's type.
func nameOf(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") + "." + fn.Name.Name
}

// functionAt returns the name of the function that contains a span; empty if there is none.
func (f sourceFile) functionAt(at span) string {
	for _, d := range f.syntax.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && f.spanOf(fn).contains(at) {
			return nameOf(fn)
		}
	}
	return ""
}

func (m *mutator) visit(node ast.Node) bool {
	if m.outOfScope(node) {
		return false
	}
	switch n := node.(type) {
	case *ast.IfStmt:
		m.guard(n.Cond)
	case *ast.SwitchStmt:
		m.cases(n)
	case *ast.BinaryExpr:
		m.binary(n)
	case *ast.UnaryExpr:
		if n.Op == token.NOT {
			m.add(n, negation, "%s(%%q, %%s)", n)
		}
	case *ast.CallExpr:
		if op, ok := extremes[m.builtin(n)]; ok && len(n.Args) == 2 {
			m.add(n, op, "%s(%%q, %%s, %%s)", n.Args[0], n.Args[1])
		}
		if m.isEffect(n) {
			m.add(n, deletion, "%s(%%q, func() error { return %%s })", n)
		}
	case *ast.AssignStmt:
		if op, ok := updates[n.Tok]; ok && m.is(n.Lhs[0], types.IsNumeric) {
			m.add(n, op, "%%[2]s = %s(%%[1]q, %%[2]s, %%[3]s)", n.Lhs[0], n.Rhs[0])
		}
	case *ast.IncDecStmt:
		m.add(n, updates[n.Tok], "%%[2]s = %s(%%[1]q, %%[2]s, 1)", n.X)
	}
	return true
}

func (m *mutator) cases(s *ast.SwitchStmt) {
	for _, statement := range s.Body.List {
		if clause, ok := statement.(*ast.CaseClause); ok && s.Tag == nil {
			for _, condition := range clause.List {
				m.guard(condition)
			}
		}
	}
}

func (m *mutator) guard(condition ast.Expr) {
	if !m.plumbing(condition) {
		m.add(condition, removal, "%s(%%q, %%s)", condition)
	}
}

func (m *mutator) binary(e *ast.BinaryExpr) {
	if op, ok := connectives[e.Op]; ok && !m.plumbing(e.X) && !m.plumbing(e.Y) {
		m.add(e, op, "%s(%%q, %%s, func() bool { return %%s })", e.X, e.Y)
	}
	boundary, ordered := boundaries[e.Op]
	if ordered || e.Op == token.EQL || e.Op == token.NEQ {
		m.add(e, negation, "%s(%%q, %%s)", e)
	}
	if ordered {
		m.add(e, boundary, "%s(%%q, %%s, %%s)", e.X, e.Y)
	}
	if op, ok := arithmetic[e.Op]; ok && m.is(e, types.IsNumeric) {
		m.add(e, op, "%s(%%q, %%s, %%s)", e.X, e.Y)
	}
}

// add records a mutant. form gives the mutant's format once the probe's name is inserted.
func (m *mutator) add(n ast.Node, op operator, form string, parts ...ast.Node) {
	at := m.spanOf(n)
	found := &mutant{
		file: m.name, line: m.fset.Position(n.Pos()).Line, lastLine: m.fset.Position(n.End()).Line,
		function: m.function, change: op.change, original: oneLine(m.source[at.from:at.to]),
		span: at, format: fmt.Sprintf(form, probeName+"."+op.probe),
	}
	for _, p := range parts {
		found.parts = append(found.parts, m.spanOf(p))
	}
	m.found = append(m.found, found)
}

func (f sourceFile) spanOf(n ast.Node) span {
	return span{f.fset.Position(n.Pos()).Offset, f.fset.Position(n.End()).Offset}
}

// is reports whether an expression has a basic type with a property.
func (f sourceFile) is(e ast.Expr, property types.BasicInfo) bool {
	t := f.info.TypeOf(e)
	if t == nil {
		return false
	}
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Info()&property != 0
}

// builtin returns the name of the built-in function that is called; empty for any other function.
func (f sourceFile) builtin(call *ast.CallExpr) string {
	if name, ok := call.Fun.(*ast.Ident); ok && f.info.Types[name].IsBuiltin() {
		return name.Name
	}
	return ""
}
