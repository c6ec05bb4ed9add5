package operation

// Code outside an operation's own package checks these properties instead of the operation's name, so that a rule also
// covers any future operation with the same property.

// OnlyStakes reports whether the operation adds validators, and neither unstakes nor stops any.
func (o Operation) OnlyStakes() bool { return o.Stakes && !o.Unstakes }

// OnlyUnstakes reports whether the operation removes validators, and adds none.
func (o Operation) OnlyUnstakes() bool { return o.Unstakes && !o.Stakes }

// ScalesDown reports whether the operation lowers the count without naming validators.
func (o Operation) ScalesDown() bool { return o.OnlyUnstakes() && !o.Retires }

// Removes reports whether the operation lowers the count by the named validators.
func (o Operation) Removes() bool { return o.OnlyUnstakes() && o.Retires }

// Replaces reports whether successors take the places of the named validators.
func (o Operation) Replaces() bool { return o.Stakes && o.Retires }

// Accepts reports whether the operation has a parameter.
func (o Operation) Accepts(parameter string) bool {
	_, found := o.Parameter(parameter)
	return found
}
