package remedy

import (
	"fmt"
	"maps"
	"reflect"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// This file defines Command, a suggestion for the user that is stored as data. "The plugin" is kubectl rollcall, and
// an operation is a change that the plugin submits to the cluster, such as a restart or an upgrade.

// The types of commands.
const (
	TypeOperation = "Operation" // a command of the plugin that submits an operation
	TypePlugin    = "Plugin"    // another command of the plugin
	TypeKubectl   = "Kubectl"
	TypeEdit      = "Edit"    // a kubectl command that edits a field which a user's manifest may also set
	TypeRepeat    = "Repeat"  // repeat the command that has failed
	TypeSetting   = "Setting" // an input of the failed command: a flag, a workflow parameter or an environment variable
	TypeTask      = "Task"    // manual work, which has no command line
)

// Command is one action that Rollcall suggests to a user. Create it with a constructor, such as Kubectl.
// v1alpha1.RemedyAction has the same fields, and stores a Command in a status.
type Command struct {
	Type      string            `json:"type"`                // one of the Type constants
	Name      string            `json:"name,omitempty"`      // the plugin's subcommand, or the name of a task or setting
	Values    map[string]string `json:"values,omitempty"`    // an operation's parameters
	Args      string            `json:"args,omitempty"`      // the shell-quoted arguments of any other command, or a task's wording
	Pipe      string            `json:"pipe,omitempty"`      // the shell command that reads the output
	Context   string            `json:"context,omitempty"`   // replaces the user's kubeconfig context
	Namespace string            `json:"namespace,omitempty"` // replaces the user's namespace
	Network   string            `json:"network,omitempty"`   // replaces the user's ValidatorNetwork
	External  bool              `json:"external,omitempty"`  // the command is not about the user's network; see WithoutCallerFlags
	Object    string            `json:"object,omitempty"`    // the kind and name of the object that an edit changes
	ManagedBy string            `json:"managedBy,omitempty"` // the GitOps tool that manages Object, if any
}

// The commands that ask the user to repeat the command that has failed. They differ only in their wording.
var (
	RunAgain         = Command{Type: TypeRepeat, Name: "run again"}
	RunCommandAgain  = Command{Type: TypeRepeat, Name: "run the command again"}
	RunAgainToResume = Command{Type: TypeRepeat, Name: "run again to resume"}
	// RunOperationAgain is for offline signing. It asks the user to repeat the operation that prepared the
	// transaction, and not the command that submitted the signed transaction.
	RunOperationAgain = Command{Type: TypeRepeat, Name: "run the operation again"}
)

// The commands that ask the user to set an input, such as a flag, that selects the ValidatorNetwork.
var (
	NetworkSetting   = Command{Type: TypeSetting, Name: operation.ParamNetwork}
	NamespaceSetting = Command{Type: TypeSetting, Name: "namespace"}
)

// Kubectl returns a plain kubectl command. The formatted arguments must already be quoted for a shell. To suggest an
// edit of a Kubernetes object, use package edit, which accounts for GitOps tools.
func Kubectl(format string, args ...any) Command {
	return Command{Type: TypeKubectl, Args: fmt.Sprintf(format, args...)}
}

// WithParameter returns the command with one parameter of its operation set. It returns the command unchanged if the
// value is the default, if the command has no such parameter, or if the parameter is implicit (the plugin determines
// its value, and has no flag for it).
func (c Command) WithParameter(parameter string, value any) Command {
	text := fmt.Sprint(value)
	definition, accepted := c.submittedOperation().Parameter(parameter)
	isDefault := text == "" || text == definition.Default
	if !accepted || definition.Implicit || isDefault {
		return c
	}
	values := map[string]string{}
	maps.Copy(values, c.Values)
	values[parameter] = text
	c.Values = values
	return c
}

// InNamespace returns the command with a fixed namespace, which is printed in place of the user's own.
func (c Command) InNamespace(namespace string) Command {
	c.Namespace = namespace
	return c
}

// ForNetwork returns the command with a fixed ValidatorNetwork and namespace, which are printed in place of the user's
// own.
func (c Command) ForNetwork(namespace, network string) Command {
	c.Namespace, c.Network = namespace, network
	return c
}

// InCluster returns the command with a fixed --context, for a network that spans several Kubernetes clusters. With an
// empty name, the user's own context applies.
func (c Command) InCluster(cluster string) Command {
	c.Context = cluster
	return c
}

// WithoutCallerFlags marks a command that does not address the user's network, such as one that only prints a
// manifest. The user's --context, -n and similar flags are not added to it.
func (c Command) WithoutCallerFlags() Command {
	c.External = true
	return c
}

// PipedTo returns the command with its output piped into a shell pipeline. The last command of the pipeline must be
// kubectl.
func (c Command) PipedTo(pipe string) Command {
	c.Pipe = pipe
	return c
}

// HasSameTypeAndName reports whether two commands have the same type and name, regardless of their arguments.
func (c Command) HasSameTypeAndName(other Command) bool {
	return c.Type == other.Type && c.Name == other.Name
}

// Equal reports whether two commands are the same in all fields.
func (c Command) Equal(other Command) bool { return reflect.DeepEqual(c, other) }

// IsEmpty reports whether the command is the zero value, which renders as nothing.
func (c Command) IsEmpty() bool { return c.Type == "" }

// Advice returns advice that consists of the command.
func (c Command) Advice() Advice {
	if c.IsEmpty() {
		return None
	}
	return fromParts([]part{{command: &c}})
}

// String renders the command without a user's connection flags.
func (c Command) String() string { return Caller{}.formatForSentence(c) }

func (c Command) isPluginCommand() bool { return c.Type == TypeOperation || c.Type == TypePlugin }

func (c Command) hasCommandLine() bool {
	return c.isPluginCommand() || c.Type == TypeKubectl || c.Type == TypeEdit
}

// submittedOperation returns the operation that the command submits. Several operations may share one command, as
// scale-up and scale-down do. The result then has the parameters of all of them.
func (c Command) submittedOperation() operation.Operation {
	merged := operation.Operation{Command: operation.Command{Name: c.Name}}
	for _, op := range operation.ByCommand(c.Name) {
		merged.Command = op.Command
		for _, p := range op.OwnParameters {
			if !merged.HasParameter(p.Name) {
				merged.OwnParameters = append(merged.OwnParameters, p)
			}
		}
	}
	return merged
}
