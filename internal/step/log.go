package step

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Errors and warnings can suggest commands. This file logs those commands as structured attributes next to the text, so
// that the kubectl plugin can add the user's flags, such as --context, when it prints the log.

// AlsoReturnedAttr marks a warning whose error the step also returns, so that the plugin prints that error only once.
var AlsoReturnedAttr = slog.Bool("returned", true)

// Warn logs a warning together with the commands that it suggests. args are attributes, as for slog.
func (s *Session) Warn(message remedy.Advice, args ...any) {
	s.Log.With(RemediesAttr(message.Commands())).Warn(message.String(), args...)
}

// ToleratedErrorAdvice formats an error after which the run continues. It omits advice that only suggests running the
// command again.
func ToleratedErrorAdvice(err error) remedy.Advice {
	return ErrorAdvice(fault.MapAdvice(err, func(advice remedy.Advice) remedy.Advice {
		isRerun := func(c remedy.Command) bool {
			return c.HasSameTypeAndName(remedy.RunAgainToResume) || c.Type == remedy.TypeRepeat && advice == c.Advice()
		}
		if !advice.HasCommandLine() && slices.ContainsFunc(advice.Commands(), isRerun) {
			return remedy.None
		}
		return advice
	}))
}

// expandError is the ReplaceAttr function of the steps' logger. It formats an attribute whose value is an error as one
// line. If the error suggests commands, it adds them as a second attribute: "errorRemedies" for the attribute "error".
func expandError(_ []string, attr slog.Attr) slog.Attr {
	err, ok := attr.Value.Any().(error)
	if !ok {
		return attr
	}
	text := ToleratedErrorAdvice(err)
	if !text.HasCommandLine() {
		return slog.String(attr.Key, text.String())
	}
	return slog.Group("", attr.Key, text.String(), attr.Key+"Remedies", text.Commands())
}

// quotedCommands collects the suggested commands of the errors that QuoteError formats during one poll of a wait.
type quotedCommands struct {
	mu       sync.Mutex
	commands []remedy.Command
}

// quotedKey is the context key for a *quotedCommands.
type quotedKey struct{}

// QuoteError formats an error as one line for the progress message of Session.Wait. It also passes the commands that
// the error suggests to Wait, which logs them. For that, ctx must be the context that Wait gave to the poll function.
func QuoteError(ctx context.Context, err error) string {
	text := ErrorAdvice(err)
	if collected, ok := ctx.Value(quotedKey{}).(*quotedCommands); ok {
		collected.mu.Lock()
		defer collected.mu.Unlock()
		collected.commands = append(collected.commands, text.Commands()...)
	}
	return text.String()
}
