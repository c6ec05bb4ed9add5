package operation

import (
	"slices"
	"strings"
	"unicode"
)

// Kind is the type of a parameter's value.
type Kind int

// The kinds of parameters.
const (
	Text Kind = iota
	Integer
	Boolean
	Duration
	Concurrency // a RestartLimit: a number or "auto"
)

// Parameter is an input of an operation. Its name has three spellings: lockWait in an Argo Workflow, --lock-wait in the kubectl plugin, and
// ROLLCALL_LOCK_WAIT in a container's environment.
type Parameter struct {
	Name string
	Kind Kind
	// Description is one sentence.
	Description string
	Default     string
	Required    bool
	// Choices are the allowed values of a Text parameter. The plugin has a Boolean flag for each choice.
	Choices []Choice

	// Implicit is true if the plugin determines the value itself, and has no flag for it.
	Implicit bool
	// AlwaysSent is true if the plugin submits the value even when the user has not set the flag. Otherwise the default of the installed
	// WorkflowTemplate or CronJob applies, which an administrator may have changed.
	AlwaysSent bool
	// InCronJob is true if the manifest of the operation's CronJob lists the parameter's environment variable, with
	// Default as its value. Otherwise the variable is unset, and the container uses its built-in default.
	InCronJob bool
}

// Choice is an allowed value of a parameter.
type Choice struct{ Value, Description string }

// Values are the parameter values for one execution of an operation, by name.
type Values map[string]string

// Parameters returns the operation's own parameters, followed by the shared ones.
func (o Operation) Parameters() []Parameter {
	if o.Name == RepairName {
		return o.OwnParameters
	}
	var own []Parameter
	common := slices.Clone(sharedParameters)
	for _, p := range o.OwnParameters {
		if i := slices.IndexFunc(common, p.sameName); i >= 0 {
			common[i] = p
		} else {
			own = append(own, p)
		}
	}
	return append(own, common...)
}

// Parameter returns the operation's parameter with a name.
func (o Operation) Parameter(name string) (Parameter, bool) {
	all := o.Parameters()
	i := slices.IndexFunc(all, Parameter{Name: name}.sameName)
	if i < 0 {
		return Parameter{}, false
	}
	return all[i], true
}

func (p Parameter) sameName(other Parameter) bool { return p.Name == other.Name }

// withDefaultAndDescription returns a copy with another default and description.
func (p Parameter) withDefaultAndDescription(defaultValue, description string) Parameter {
	p.Default, p.Description = defaultValue, description
	return p
}

// EnvVar returns the name of the parameter's environment variable.
func (p Parameter) EnvVar() string { return EnvVar(p.Name) }

// EnvVar returns the name of a parameter's environment variable: lockWait becomes ROLLCALL_LOCK_WAIT.
func EnvVar(parameter string) string {
	return "ROLLCALL_" + strings.ToUpper(splitWords(parameter, '_'))
}

// Flag returns the parameter's name in the form of a flag, without the leading dashes.
func (p Parameter) Flag() string { return splitWords(p.Name, '-') }

// splitWords converts camel case to lower case with a separator.
func splitWords(name string, separator rune) string {
	var b strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			b.WriteRune(separator)
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
