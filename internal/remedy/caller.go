package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// The interfaces through which a user starts Rollcall, besides the environment of a step.
const (
	ViaPlugin   = "Plugin"
	ViaWorkflow = "Workflow"
)

// Caller describes how the user who reads advice connects to the network. An empty field means the user's
// default.
type Caller struct {
	Via                                             string
	Kubeconfig, Context, Server, Namespace, Network string
	// Flags are further connection flags that belong to Context, such as --as. They contain no credentials.
	Flags []string
	// FlagsFirst puts the flags before the arguments, for a command that is shown outside a sentence.
	FlagsFirst bool
}

// Remedy is a suggested command in JSON or YAML output.
type Remedy struct {
	// Reason is the code of the problem.
	Reason string `json:"reason,omitempty"`
	// Line is the command for a shell; empty for a task, and if the user has to repeat a command.
	Line string `json:"command,omitempty"`
	Command
}

// Render returns the text of advice, with commands that reach the caller's network.
func (to Caller) Render(a Advice) string {
	var b strings.Builder
	for _, p := range a.parts() {
		b.WriteString(p.text)
		if p.command != nil {
			b.WriteString(to.phrase(*p.command))
		}
	}
	return b.String()
}

// Remedies returns the distinct commands of advice.
func (to Caller) Remedies(reason string, a Advice) (all []Remedy) {
	for _, c := range a.Commands() {
		r := Remedy{reason, to.Line(c), c}
		duplicate := func(earlier Remedy) bool { return earlier.Is(c) && earlier.Line == r.Line && earlier.Args == c.Args }
		if c.Type != TypeSetting && !slices.ContainsFunc(all, duplicate) {
			all = append(all, r)
		}
	}
	return all
}

// phrase returns a command as a part of a sentence.
func (to Caller) phrase(c Command) string {
	switch {
	case c.Type == TypeRepeat:
		return c.Name
	case c.Type == TypeTask:
		return c.Args
	case c.Type == TypeSetting:
		return to.setting(c)
	case c.ManagedBy != "": // the command remains, because Rollcall and users also set fields that no manifest has
		return fmt.Sprintf("change %s in Git, because %s manages it (for a field that is not in Git: %s)", c.Object, c.ManagedBy, to.Line(c))
	}
	return to.Line(c)
}

func (to Caller) setting(c Command) string {
	switch {
	case to.Via != ViaPlugin && to.Via != ViaWorkflow:
		return operation.Variable(c.Name)
	case c.Is(NamespaceSetting):
		return "-n NAMESPACE"
	case to.Via == ViaPlugin:
		return "--" + c.Name + " NAME"
	}
	return "-p " + c.Name + "=NAME"
}

// Line returns a command for a shell. The caller's flags come last by default, so that a search for the command in a
// log or in the documentation finds it.
func (to Caller) Line(c Command) string {
	if !c.hasLine() {
		return ""
	}
	binary, args := "kubectl", words(c.Name, c.Args)
	if c.ofPlugin() {
		binary = "kubectl rollcall"
	}
	if c.Type == TypeOperation {
		args = c.submits().CommandLine(c.Values)
	}
	own := Caller{Context: c.Context, Namespace: c.Namespace, Network: c.Network}.flags()
	added := to.missingIn(c).flags()
	switch {
	case c.Pipe == "" && (to.FlagsFirst || strings.Contains(c.Args, " -- ")): // kubectl exec would pass trailing flags to the container
		return words(binary, added, own, args)
	case c.Pipe == "":
		return words(binary, own, args, added)
	case c.ofPlugin(): // the plugin only prints a manifest, so the flags go to kubectl
		return words(binary, args, "|", c.Pipe, own, added)
	}
	return words(binary, own, args, added, "|", c.Pipe, flag("--context", c.Context), added)
}

// missingIn returns the caller's connection settings that a command needs and does not specify itself.
func (to Caller) missingIn(c Command) Caller {
	if c.External {
		return Caller{}
	}
	if c.Context != "" {
		to.Context, to.Server, to.Flags = "", "", nil
	}
	if c.Is(AddCluster("")) { // clusters add uses --server for the address of the new cluster
		to.Server = ""
	}
	if c.Namespace != "" || c.Is(UpdateCRDs()) || slices.ContainsFunc(strings.Fields(c.Args), selectsAllNamespaces) {
		to.Namespace = ""
	}
	if c.Network != "" || !c.ofPlugin() || c.Pipe != "" {
		to.Network = ""
	}
	return to
}

func (to Caller) flags() string {
	return words(flag("--kubeconfig", to.Kubeconfig), flag("--context", to.Context), flag("--server", to.Server), operation.ShellJoin(to.Flags...),
		flag("-n", to.Namespace), flag("--network", to.Network))
}

func selectsAllNamespaces(arg string) bool { return arg == "-A" || arg == "--all-namespaces" }

func flag(name, value string) string {
	if value == "" {
		return ""
	}
	return operation.ShellJoin(name, value)
}

func words(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(word string) bool { return word == "" }), " ")
}
