package operation

// The methods in this file classify operations by what they do. Code outside an operation's own package uses them instead of comparing the
// operation's name, so that a rule also covers any future operation with the same behavior.

// OnlyStakes reports whether the operation adds validators, and neither unstakes nor stops any.
func (o Operation) OnlyStakes() bool { return o.Stakes && !o.Unstakes }

// OnlyUnstakes reports whether the operation removes validators, and adds none.
func (o Operation) OnlyUnstakes() bool { return o.Unstakes && !o.Stakes }

// ScalesDown reports whether the operation lowers the validator count without naming the validators that leave.
func (o Operation) ScalesDown() bool { return o.OnlyUnstakes() && !o.Retires }

// Removes reports whether the operation removes named validators, and lowers the validator count accordingly.
func (o Operation) Removes() bool { return o.OnlyUnstakes() && o.Retires }

// Replaces reports whether the operation removes named validators, and adds other validators in their place.
func (o Operation) Replaces() bool { return o.Stakes && o.Retires }

// HasParameter reports whether the operation has the named parameter.
func (o Operation) HasParameter(parameter string) bool {
	_, found := o.Parameter(parameter)
	return found
}
