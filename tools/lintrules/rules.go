// Package lintrules has the project's rules for ruleguard, which golangci-lint runs as a part of gocritic.
package lintrules

import "github.com/quasilyte/go-ruleguard/dsl"

// AssignmentInCondition rejects an assignment to an existing variable in the header of an if or a switch, where a
// reader overlooks it. The usual check of an error is allowed.
func AssignmentInCondition(m dsl.Matcher) {
	const message = "move the assignment to a line of its own"
	inHeader := func(statement dsl.Var) bool {
		return statement.Node.Parent().Is("IfStmt") || statement.Node.Parent().Is("SwitchStmt")
	}

	m.Match(`$*_, $last = $*_`).
		Where(inHeader(m["$$"]) && !m["last"].Type.Is("error")).
		Report(message)
	m.Match(`$_++`, `$_--`, `$_ += $_`, `$_ -= $_`).
		Where(inHeader(m["$$"])).
		Report(message)
}
