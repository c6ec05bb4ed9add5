package plan

import "github.com/rollcall-dev/rollcall/internal/operation"

// The names of the operations.
const (
	ScaleUp   = operation.ScaleUp
	ScaleDown = operation.ScaleDown
	Remove    = operation.Remove
	Replace   = operation.Replace
	Roll      = operation.Roll
	Upgrade   = operation.Upgrade
	Handover  = operation.Handover
	Rotate    = operation.Rotate
)

// Restarts reports the operation's trait of that name.
func Restarts(name string) bool { return operation.Of(name).Restarts }

// Resumes reports the operation's trait of that name.
func Resumes(name string) bool { return operation.Of(name).Resumes }
