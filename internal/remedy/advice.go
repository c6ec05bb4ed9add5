// Package remedy describes what a user can do about a problem, and renders it for that user.
//
// A Command describes one action as data, and Advice is a sentence that contains commands. The code that finds a
// problem does not know which kubeconfig, context or namespace the user needs, so it does not format the commands.
// The code that prints the advice adds those flags: see Caller.
package remedy

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Advice is text that may contain commands. It is comparable like a string, so == and cmp.Or work on it.
type Advice struct {
	text string
	// spans is a []span encoded as JSON. A slice would make Advice, and every struct that contains it,
	// incomparable.
	spans string
}

// span is a command and its byte range in the text of an Advice.
type span struct {
	From, To int
	Command  Command
}

// None is the empty advice.
var None Advice

// part is a segment of advice: either text or a command.
type part struct {
	text    string
	command *Command
}

func fromParts(parts []part) Advice {
	var text strings.Builder
	var spans []span
	for _, p := range parts {
		text.WriteString(p.text)
		if p.command != nil {
			from := text.Len()
			text.WriteString(p.command.String())
			spans = append(spans, span{from, text.Len(), *p.command})
		}
	}
	if spans == nil {
		return Text(text.String())
	}
	encoded, _ := json.Marshal(spans) // encoding cannot fail, because a span has only plain values
	return Advice{text.String(), string(encoded)}
}

func (a Advice) parts() (parts []part) {
	var spans []span
	if a.spans != "" {
		_ = json.Unmarshal([]byte(a.spans), &spans) // fromParts has encoded them
	}
	offset := 0
	for _, s := range spans {
		parts = append(parts, part{text: a.text[offset:s.From]}, part{command: &s.Command})
		offset = s.To
	}
	return append(parts, part{text: a.text[offset:]})
}

// Text returns advice without a command.
func Text(text string) Advice { return Advice{text: text} }

// New formats like fmt.Sprintf, but keeps the arguments of type Command and Advice as data.
func New(format string, args ...any) Advice {
	// Format each command as a marker that occurs nowhere else in the text, and then split the text at the
	// markers.
	marker := "\x00\x01"
	for plainText := fmt.Sprintf(format, args...); strings.Contains(plainText, marker); {
		// An argument such as a log excerpt may contain the marker's bytes.
		marker += "\x01"
	}
	var printedArgs []Advice
	formatArgs := slices.Clone(args)
	for i, arg := range args {
		if advice, ok := asAdvice(arg); ok {
			formatArgs[i] = markerArg(func() string {
				printedArgs = append(printedArgs, advice)
				return marker
			})
		}
	}
	var parts []part
	for i, text := range strings.Split(fmt.Sprintf(format, formatArgs...), marker) {
		parts = append(parts, part{text: text})
		if i < len(printedArgs) {
			parts = append(parts, printedArgs[i].parts()...)
		}
	}
	return fromParts(parts)
}

// markerArg takes the place of a Command or Advice argument in fmt.Sprintf. Its function returns the marker, and
// records that fmt has printed the argument.
type markerArg func() string

// String implements fmt.Stringer.
func (s markerArg) String() string { return s() }

func asAdvice(arg any) (Advice, bool) {
	if c, ok := arg.(Command); ok {
		return c.Advice(), true
	}
	a, ok := arg.(Advice)
	return a, ok
}

// CommandsInArgs returns the commands that occur in printf arguments of type Command or Advice.
func CommandsInArgs(args []any) (commands []Command) {
	for _, arg := range args {
		a, _ := asAdvice(arg)
		commands = append(commands, a.Commands()...)
	}
	return commands
}

// Join puts a separator between the pieces that are not empty.
func Join(separator string, pieces ...Advice) Advice {
	var parts []part
	for _, a := range pieces {
		if a.IsEmpty() {
			continue
		}
		if len(parts) > 0 {
			parts = append(parts, part{text: separator})
		}
		parts = append(parts, a.parts()...)
	}
	return fromParts(parts)
}

// IsEmpty reports whether the advice has no text.
func (a Advice) IsEmpty() bool { return a == None }

// Commands returns the commands in the order of the text.
func (a Advice) Commands() (commands []Command) {
	for _, p := range a.parts() {
		if p.command != nil {
			commands = append(commands, *p.command)
		}
	}
	return commands
}

// HasCommandLine reports whether the advice contains a command that a user can paste.
func (a Advice) HasCommandLine() bool {
	return slices.ContainsFunc(a.Commands(), Command.hasCommandLine)
}

// SoleCommandLine returns the advice's only command if a user can paste it into a shell, and the zero Command
// otherwise.
func (a Advice) SoleCommandLine() Command {
	if all := slices.CompactFunc(a.Commands(), Command.Equal); len(all) == 1 && all[0].hasCommandLine() {
		return all[0]
	}
	return Command{}
}

// MapCommands returns the advice with each command replaced.
func (a Advice) MapCommands(replace func(Command) Advice) Advice {
	var parts []part
	for _, p := range a.parts() {
		if p.command == nil {
			parts = append(parts, p)
		} else {
			parts = append(parts, replace(*p.command).parts()...)
		}
	}
	return fromParts(parts)
}

// InCluster adds a member cluster's --context to the kubectl commands of the advice.
func (a Advice) InCluster(cluster string) Advice {
	return a.MapCommands(func(c Command) Advice {
		if c.Type == TypeKubectl || c.Type == TypeEdit {
			c = c.InCluster(cluster)
		}
		return c.Advice()
	})
}

// WithRepeatCommand replaces each request to "run again" with the given command line. Use it when the reader did not
// start the failed operation, and so does not know which command to repeat.
func (a Advice) WithRepeatCommand(command Command) Advice {
	return a.MapCommands(func(c Command) Advice {
		if c.Type == TypeRepeat {
			return New("run: %s", command)
		}
		return c.Advice()
	})
}

// String renders the advice without kubectl flags such as --context. This form is used in logs and in the
// ValidatorNetwork's status.
func (a Advice) String() string { return a.text }

// MarshalText implements encoding.TextMarshaler.
func (a Advice) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. The result is plain text; use RestoreAdvice to get the commands
// back.
func (a *Advice) UnmarshalText(text []byte) error {
	*a = Text(string(text))
	return nil
}
