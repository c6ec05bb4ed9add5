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
	// Argument is the name of the parameter that the positional arguments set; empty if the command takes none.
	Argument string
	// ArgsUsage shows the positional arguments in the help, such as "NAME...". With "...", the command accepts several arguments.
	ArgsUsage string
	// Short replaces the operation's title in the help.
	Short string
	// Notes follow the operation's description in the help.
	Notes   string
	Example string
	// ExclusiveFlags are flags that cannot be combined.
	ExclusiveFlags []string
	// AcceptsFollowers is true if the argument may also name followers, which are non-validator nodes such as sentries.
	AcceptsFollowers bool
	// PlanInCluster is true if a dry run is always submitted to the cluster, because its plan
	// needs Secrets that the user may not have permission to read.
	PlanInCluster bool
	// Confirm is nil if the command asks for no confirmation.
	Confirm *Confirmation
}

// Confirmation is the question that a command asks before it submits a run (the Workflow or Job of an operation). --yes answers it.
type Confirmation struct {
	// Consequence states what the run does that cannot be undone. The word TARGET in it is replaced with the named validators, or with the
	// network.
	Consequence string
	// SkipIfParameter optionally names a Boolean parameter that avoids the consequence. If that parameter is true, the command does not ask.
	SkipIfParameter string
}

// RetrySource tells how to build the command that retries a failed run. It specifies which values in the ValidatorNetwork's status become the
// command's arguments.
type RetrySource int

// The values of RetrySource. Each comment lists the arguments of the retry command.
const (
	NoRetry        RetrySource = iota // no retry command can be built
	RetryCount                        // the desired number of validators
	RetryUnstaked                     // the validators that the plan unstakes
	RetryChanged                      // all validators that the plan changes
	RetryRestarted                    // the validators that a rolling restart was asked to restart, and the parameters noRollback and allowPause
	RetryImage                        // the image of an upgrade or a recovery, and the halt height
	RetryHandover                     // for the move of a consensus key: the validator, the cluster, the direction, and the first height for the new signer
)

// ByCommand returns the operations that a subcommand submits.
func ByCommand(name string) []Operation {
	return slices.DeleteFunc(slices.Clone(All), func(o Operation) bool { return o.Command.Name != name })
}

// Flags returns the flags that set a parameter, such as --lock-wait. A parameter has no flag if it is a positional
// argument, or if the plugin determines its value.
func (o Operation) Flags(param Parameter) []string {
	if param.Implicit || param.Name == o.Command.Argument || o.Command.Name == "" {
		return nil
	}
	if len(param.Choices) == 0 {
		return []string{"--" + param.Flag()}
	}
	var flags []string
	for _, choice := range param.Choices {
		flags = append(flags, "--"+choice.Value)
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
