package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// This file renders Advice, a message that contains suggested commands, for one user (the caller). It adds that user's
// kubectl flags, such as --context and -n, so that a command can be pasted into a shell.

// The values of Caller.Via: the user has started Rollcall through the kubectl plugin, or through an Argo workflow.
// Any other value means that the user runs Rollcall's container directly, with environment variables.
const (
	ViaPlugin   = "Plugin"
	ViaWorkflow = "Workflow"
)

// Caller is the user who has invoked Rollcall. It describes how the user who reads the advice connects to the cluster,
// and which ValidatorNetwork the user has selected. An empty field means that the user's default applies.
type Caller struct {
	Via                                             string // ViaPlugin, ViaWorkflow or empty
	Kubeconfig, Context, Server, Namespace, Network string
	// Flags are further connection flags that belong to Context, such as --as. They contain no credentials.
	Flags []string
	// FlagsFirst puts the flags before the arguments, for a command that is shown outside a sentence.
	FlagsFirst bool
}

// Remedy is a suggested command in JSON or YAML output.
type Remedy struct {
	// Reason is the machine-readable code of the problem that the command addresses.
	Reason string `json:"reason,omitempty"`
	// Line is the command line for a shell. It is empty for manual work, and for a request to repeat the failed
	// command.
	Line string `json:"command,omitempty"`
	Command
}

// Render returns the text of the advice, with the caller's flags added to each command.
func (caller Caller) Render(advice Advice) string {
	var b strings.Builder
	for _, p := range advice.parts() {
		b.WriteString(p.text)
		if p.command != nil {
			b.WriteString(caller.formatForSentence(*p.command))
		}
	}
	return b.String()
}

// Remedies returns the distinct commands of the advice, for JSON or YAML output.
func (caller Caller) Remedies(reason string, advice Advice) (all []Remedy) {
	for _, c := range advice.Commands() {
		candidate := Remedy{reason, caller.Line(c), c}
		isDuplicate := func(earlier Remedy) bool {
			return earlier.HasSameTypeAndName(c) && earlier.Line == candidate.Line && earlier.Args == c.Args
		}
		if c.Type != TypeSetting && !slices.ContainsFunc(all, isDuplicate) {
			all = append(all, candidate)
		}
	}
	return all
}

// formatForSentence returns a command as a part of a sentence.
func (caller Caller) formatForSentence(command Command) string {
	switch {
	case command.Type == TypeRepeat:
		return command.Name
	case command.Type == TypeTask:
		return command.Args
	case command.Type == TypeSetting:
		return caller.formatSetting(command)
	case command.ManagedBy != "": // the command is printed too, because the field may not be in Git
		return fmt.Sprintf("change %s in Git, because %s manages it (for a field that is not in Git: %s)", command.Object,
			command.ManagedBy, caller.Line(command))
	}
	return caller.Line(command)
}

// formatSetting returns the way in which this caller sets an input: an environment variable, a flag or a workflow
// parameter.
func (caller Caller) formatSetting(command Command) string {
	switch {
	case caller.Via != ViaPlugin && caller.Via != ViaWorkflow:
		return operation.EnvVar(command.Name)
	case command.HasSameTypeAndName(NamespaceSetting):
		return "-n NAMESPACE"
	case caller.Via == ViaPlugin:
		return "--" + command.Name + " NAME"
	}
	return "-p " + command.Name + "=NAME"
}

// Line returns a command for a shell. The caller's flags come last by default, so that a search for the command in a
// log or in the documentation finds it.
func (caller Caller) Line(command Command) string {
	if !command.hasCommandLine() {
		return ""
	}
	binary, args := "kubectl", joinWords(command.Name, command.Args)
	if command.isPluginCommand() {
		binary = "kubectl rollcall"
	}
	if command.Type == TypeOperation {
		args = command.submittedOperation().CommandLine(command.Values)
	}
	commandFlags := Caller{Context: command.Context, Namespace: command.Namespace, Network: command.Network}.formatFlags()
	callerFlags := caller.settingsMissingFrom(command).formatFlags()
	switch {
	case command.Pipe == "" && (caller.FlagsFirst || strings.Contains(command.Args, " -- ")):
		// The flags must precede " -- ", because kubectl exec passes everything after it to the container.
		return joinWords(binary, callerFlags, commandFlags, args)
	case command.Pipe == "":
		return joinWords(binary, commandFlags, args, callerFlags)
	case command.isPluginCommand(): // the plugin only prints a manifest, so the flags go to kubectl
		return joinWords(binary, args, "|", command.Pipe, commandFlags, callerFlags)
	}
	return joinWords(binary, commandFlags, args, callerFlags, "|", command.Pipe, formatFlag("--context", command.Context), callerFlags)
}

// settingsMissingFrom returns the caller's connection settings that a command needs and does not specify itself.
func (caller Caller) settingsMissingFrom(command Command) Caller {
	if command.External { // the command is not about the caller's network
		return Caller{}
	}
	if command.Context != "" {
		caller.Context, caller.Server, caller.Flags = "", "", nil
	}
	if command.HasSameTypeAndName(AddCluster("")) { // clusters add uses --server for the address of the new cluster
		caller.Server = ""
	}
	if command.Namespace != "" || command.HasSameTypeAndName(UpdateCRDs()) || slices.ContainsFunc(strings.Fields(command.Args), selectsAllNamespaces) {
		caller.Namespace = ""
	}
	if command.Network != "" || !command.isPluginCommand() || command.Pipe != "" {
		caller.Network = ""
	}
	return caller
}

func (caller Caller) formatFlags() string {
	return joinWords(formatFlag("--kubeconfig", caller.Kubeconfig), formatFlag("--context", caller.Context),
		formatFlag("--server", caller.Server), operation.ShellJoin(caller.Flags...),
		formatFlag("-n", caller.Namespace), formatFlag("--network", caller.Network))
}

func selectsAllNamespaces(arg string) bool { return arg == "-A" || arg == "--all-namespaces" }

func formatFlag(name, value string) string {
	if value == "" {
		return ""
	}
	return operation.ShellJoin(name, value)
}

func joinWords(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(word string) bool { return word == "" }), " ")
}
