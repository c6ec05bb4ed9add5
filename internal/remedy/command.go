package remedy

import (
	"fmt"
	"maps"
	"reflect"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// The types of commands.
const (
	TypeOperation = "Operation" // a command of the plugin that submits an operation
	TypePlugin    = "Plugin"    // another command of the plugin
	TypeKubectl   = "Kubectl"
	TypeEdit      = "Edit"    // a kubectl command that changes what a manifest specifies
	TypeRepeat    = "Repeat"  // repeat the command that has failed
	TypeSetting   = "Setting" // an input of that command: a flag, a workflow parameter or an environment variable
	TypeTask      = "Task"    // manual work, which has no command line
)

// Command is one thing that a user can do. Use a constructor. v1alpha1.RemedyAction has the same
// fields, and documents them.
type Command struct {
	Type      string            `json:"type"`
	Name      string            `json:"name,omitempty"`
	Values    map[string]string `json:"values,omitempty"`
	Args      string            `json:"args,omitempty"`
	Pipe      string            `json:"pipe,omitempty"`
	Context   string            `json:"context,omitempty"`
	Namespace string            `json:"namespace,omitempty"`
	Network   string            `json:"network,omitempty"`
	External  bool              `json:"external,omitempty"`
	Object    string            `json:"object,omitempty"`
	ManagedBy string            `json:"managedBy,omitempty"`
}

// The requests to repeat the command that has failed.
var (
	Again        = Command{Type: TypeRepeat, Name: "run again"}
	CommandAgain = Command{Type: TypeRepeat, Name: "run the command again"}
	Resume       = Command{Type: TypeRepeat, Name: "run again to resume"}
	// OperationAgain is the operation that has prepared a transaction, as opposed to its submission.
	OperationAgain = Command{Type: TypeRepeat, Name: "run the operation again"}
)

// The inputs that select a network.
var (
	NetworkSetting   = Command{Type: TypeSetting, Name: operation.ParamNetwork}
	NamespaceSetting = Command{Type: TypeSetting, Name: "namespace"}
)

// Kubectl returns a command of kubectl itself. The arguments are formatted for a shell. For a change of
// what a manifest specifies, use the package edit.
func Kubectl(format string, args ...any) Command {
	return Command{Type: TypeKubectl, Args: fmt.Sprintf(format, args...)}
}

// With sets a parameter of an operation. It ignores a default, and a parameter that the command lacks.
func (c Command) With(parameter string, value any) Command {
	text := fmt.Sprint(value)
	p, accepted := c.submits().Parameter(parameter)
	isDefault := text == "" || text == p.Default
	if !accepted || p.Implicit || isDefault {
		return c
	}
	values := map[string]string{}
	maps.Copy(values, c.Values)
	values[parameter] = text
	c.Values = values
	return c
}

// In sets the namespace, which is then printed for every caller.
func (c Command) In(namespace string) Command {
	c.Namespace = namespace
	return c
}

// Of sets the network and its namespace, which are then printed for every caller.
func (c Command) Of(namespace, network string) Command {
	c.Namespace, c.Network = namespace, network
	return c
}

// InCluster selects a member cluster instead of the caller's. The name may be empty.
func (c Command) InCluster(member string) Command {
	c.Context = member
	return c
}

// Elsewhere marks a command that is not for the caller's network, and so gets none of the caller's flags.
func (c Command) Elsewhere() Command {
	c.External = true
	return c
}

// Into pipes the output into shell commands, of which the last is kubectl.
func (c Command) Into(pipe string) Command {
	c.Pipe = pipe
	return c
}

// Is reports whether two commands have the same type and name, regardless of their arguments.
func (c Command) Is(other Command) bool { return c.Type == other.Type && c.Name == other.Name }

// Equal reports whether two commands are the same in all fields.
func (c Command) Equal(other Command) bool { return reflect.DeepEqual(c, other) }

// Empty reports whether c is the zero value, which renders as nothing.
func (c Command) Empty() bool { return c.Type == "" }

// Advice returns advice that consists of the command.
func (c Command) Advice() Advice {
	if c.Empty() {
		return None
	}
	return fromParts([]part{{command: &c}})
}

// String renders the command without a user's connection flags.
func (c Command) String() string { return Caller{}.phrase(c) }

func (c Command) ofPlugin() bool { return c.Type == TypeOperation || c.Type == TypePlugin }

func (c Command) hasLine() bool { return c.ofPlugin() || c.Type == TypeKubectl || c.Type == TypeEdit }

// submits returns the command's operation, with the parameters of all operations that share the command.
func (c Command) submits() operation.Operation {
	merged := operation.Operation{Command: operation.Command{Name: c.Name}}
	for _, op := range operation.ByCommand(c.Name) {
		merged.Command = op.Command
		for _, p := range op.Own {
			if !merged.Accepts(p.Name) {
				merged.Own = append(merged.Own, p)
			}
		}
	}
	return merged
}
