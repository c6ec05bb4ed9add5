package operation

import (
	"regexp"
	"slices"
	"strings"
)

// Command describes the subcommand of kubectl rollcall that submits an operation. Several
// operations may share a command.
type Command struct {
	Name string
	// Argument is the parameter that the positional arguments set; empty if the command takes none.
	Argument string
	// Args shows the positional arguments in the help. With "..." there may be several.
	Args string
	// Short replaces the operation's title in the help.
	Short string
	// Notes follow the operation's description in the help.
	Notes   string
	Example string
	// Exclusive are flags that cannot be combined.
	Exclusive []string
	// Followers is true if the argument may also name followers.
	Followers bool
	// PlanInCluster is true if a dry run is always submitted to the cluster, because its plan
	// needs Secrets that the user may not have permission to read.
	PlanInCluster bool
	// Confirm is nil if the command asks for no confirmation.
	Confirm *Confirmation
}

// Confirmation is the question that a command asks before it submits a run. --yes answers it.
type Confirmation struct {
	// Consequence states what the run does that cannot be undone. TARGET stands for the named
	// validators, or for the network.
	Consequence string
	// Always is true if a script must confirm too. Otherwise the command asks only on a terminal.
	Always bool
	// Unless is a Boolean parameter that avoids the consequence; optional.
	Unless string
}

// RetrySource specifies which part of a failed run's status supplies the arguments of the command that retries it.
type RetrySource int

// The sources of a retry command.
const (
	NoRetry        RetrySource = iota
	RetryCount                 // the desired count
	RetryUnstaked              // the validators that the plan unstakes
	RetryChanged               // all validators that the plan changes
	RetryRestarted             // the validators that a roll was asked to restart, noRollback and allowPause
	RetryImage                 // the image of an upgrade or a recovery, and the halt height
	RetryHandover              // the validator, the cluster, the side and the minimum signing height
)

// ByCommand returns the operations that a subcommand submits.
func ByCommand(name string) []Operation {
	return slices.DeleteFunc(slices.Clone(All), func(o Operation) bool { return o.Command.Name != name })
}

// Flags returns the flags that set a parameter, such as --lock-wait. A positional or implicit
// parameter has none.
func (o Operation) Flags(p Parameter) []string {
	if p.Implicit || p.Name == o.Command.Argument || o.Command.Name == "" {
		return nil
	}
	if len(p.Choices) == 0 {
		return []string{"--" + p.Flag()}
	}
	var flags []string
	for _, c := range p.Choices {
		flags = append(flags, "--"+c.Value)
	}
	return flags
}

// CommandLine returns the arguments of kubectl rollcall that submit the operation with the given
// values. Values are quoted for a shell where necessary.
func (o Operation) CommandLine(values Values) string {
	words := []string{o.Command.Name}
	if argument := values[o.Command.Argument]; argument != "" {
		words = append(words, strings.Split(argument, ",")...)
	}
	for _, p := range o.Parameters() {
		switch value := values[p.Name]; {
		case value == "" || value == p.Default || o.Flags(p) == nil: // needs no flag
		case len(p.Choices) > 0:
			words = append(words, "--"+value)
		case p.Kind == Boolean:
			words = append(words, "--"+p.Flag())
		default:
			words = append(words, "--"+p.Flag(), value)
		}
	}
	return ShellJoin(words...)
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_@%+=:,./-]+$`)

// ShellJoin joins words so that a POSIX shell reads the same words, and expands nothing.
func ShellJoin(words ...string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}
