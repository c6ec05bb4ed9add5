// Package probe is what tools/mutants compiles into the code under test. Each function computes an
// original expression, or its mutation if the process has selected that mutant. No product code
// imports the package.
package probe

import (
	"cmp"
	"os"
)

const (
	// Variable holds the ID of the selected mutant.
	Variable = "ROLLCALL_MUTANT"
	// Record in Variable selects no mutant, and reports where each mutant would differ.
	Record = "record"
)

var selected = os.Getenv(Variable)

type number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64
}

// Selected reports whether a mutant is selected. The caller's two versions may differ.
func Selected(id string) bool {
	if selected == Record {
		recorder.note(id)
	}
	return selected == id
}

func choose[T comparable](id string, original, mutated T) T {
	if original != mutated && Selected(id) {
		return mutated
	}
	return original
}

// Negate is condition, mutated to its negation.
func Negate(id string, condition bool) bool { return choose(id, condition, !condition) }

// Never is condition, mutated to false.
func Never(id string, condition bool) bool { return choose(id, condition, false) }

// Skip is effect(), mutated to a success without the effect.
func Skip(id string, effect func() error) error {
	if Selected(id) {
		return nil
	}
	return effect()
}

// Less is a < b, mutated to a <= b.
func Less[T cmp.Ordered](id string, a, b T) bool { return choose(id, a < b, a <= b) }

// AtMost is a <= b, mutated to a < b.
func AtMost[T cmp.Ordered](id string, a, b T) bool { return choose(id, a <= b, a < b) }

// Greater is a > b, mutated to a >= b.
func Greater[T cmp.Ordered](id string, a, b T) bool { return choose(id, a > b, a >= b) }

// AtLeast is a >= b, mutated to a > b.
func AtLeast[T cmp.Ordered](id string, a, b T) bool { return choose(id, a >= b, a > b) }

// Min is min(a, b), mutated to max(a, b).
func Min[T cmp.Ordered](id string, a, b T) T { return choose(id, min(a, b), max(a, b)) }

// Max is max(a, b), mutated to min(a, b).
func Max[T cmp.Ordered](id string, a, b T) T { return choose(id, max(a, b), min(a, b)) }

// Add is a + b, mutated to a - b.
func Add[T number](id string, a, b T) T { return choose(id, a+b, a-b) }

// Subtract is a - b, mutated to a + b.
func Subtract[T number](id string, a, b T) T { return choose(id, a-b, a+b) }

// Divide is a / b, mutated to a * b.
func Divide[T number](id string, a, b T) T { return choose(id, a/b, a*b) }

// Multiply is a * b, mutated to a / b.
func Multiply[T number](id string, a, b T) T {
	if (b == 0 || a*b != a/b) && Selected(id) {
		return a / b
	}
	return a * b
}

// And is a && b(), mutated to a || b().
func And(id string, a bool, b func() bool) bool { return logical(id, false, a, b) }

// Or is a || b(), mutated to a && b().
func Or(id string, a bool, b func() bool) bool { return logical(id, true, a, b) }

// logical calls b only where the selected version does, because b may have effects or depend on a.
// decisive is the value of a that decides the original.
func logical(id string, decisive, a bool, b func() bool) bool {
	switch {
	case a == decisive && Selected(id):
		return b()
	case a == decisive || selected == id:
		return a
	}
	return choose(id, b(), a)
}
