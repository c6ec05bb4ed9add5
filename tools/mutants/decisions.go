package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
)

// This file separates decisions from the code that is not mutated: constants, messages, logs, the
// propagation of errors, and the switches of internal/guardswitch.

// textFunction matches the full names of the functions whose arguments only become text.
var textFunction = regexp.MustCompile(
	`^fmt\.|^\(\*log/slog\.Logger\)\.|/(fault|remedy)\.New$|/fault\.Error\)\.(WithAdvice|Because)$|/step\.Session\)\.RecordEvent$`)

func formatsText(fn *ast.FuncDecl) bool {
	return fn.Recv != nil && (fn.Name.Name == "String" || fn.Name.Name == "Error")
}

// outOfScope reports whether nothing in a node is mutated.
func (f sourceFile) outOfScope(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.CallExpr:
		return f.info.Types[n].Value != nil || f.builtin(n) == "make" || textFunction.MatchString(f.callee(n))
	case *ast.IfStmt:
		return n.Else == nil && !slices.ContainsFunc(n.Body.List, f.hasEffect)
	case ast.Expr:
		return f.info.Types[n].Value != nil || f.plumbing(n)
	}
	return false
}

// hasEffect reports whether a statement does more than log or extend a text.
func (f sourceFile) hasEffect(statement ast.Stmt) bool {
	switch s := statement.(type) {
	case *ast.ExprStmt:
		return !textFunction.MatchString(f.callee(s.X))
	case *ast.AssignStmt:
		return s.Tok != token.ADD_ASSIGN || !f.is(s.Lhs[0], types.IsString)
	}
	return true
}

// effectFunction matches the names of the functions that store or remove something, such as the write of a journal.
var effectFunction = regexp.MustCompile(`(?i)\.(write|save|record|commit|remove|rename|move|sync|delete|update|release)\w*$`)

// isEffect reports whether a call changes stored data, and returns only an error.
func (f sourceFile) isEffect(call *ast.CallExpr) bool {
	name := f.callee(call)
	if function, ok := call.Fun.(*ast.Ident); ok {
		name = "." + function.Name
	}
	return effectFunction.MatchString(name) && types.Identical(f.info.TypeOf(call), types.Universe.Lookup("error").Type())
}

// plumbing reports whether a condition only tests err or ctx.Err() for nil, or a switch of internal/guardswitch.
func (f sourceFile) plumbing(condition ast.Expr) bool {
	switch e := ast.Unparen(condition).(type) {
	case *ast.UnaryExpr:
		return e.Op == token.NOT && f.plumbing(e.X)
	case *ast.CallExpr:
		return types.ExprString(e.Fun) == "guardswitch.DisabledByTest"
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			return f.plumbing(e.X) && f.plumbing(e.Y)
		}
		left := types.ExprString(e.X)
		return f.info.Types[e.Y].IsNil() && (left == "err" || left == "ctx.Err()")
	}
	return false
}

// callee returns the full name of the method or imported function that an expression calls; empty if there is none.
func (f sourceFile) callee(e ast.Expr) string {
	if call, ok := e.(*ast.CallExpr); ok {
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			if fn, ok := f.info.Uses[selector.Sel].(*types.Func); ok {
				return fn.FullName()
			}
		}
	}
	return ""
}
