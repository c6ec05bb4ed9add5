package step

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Returned marks a warning whose error the step also returns, so that the plugin prints that error only once.
var Returned = slog.Bool("returned", true)

// Warn logs a warning with its commands. args are attributes, as for slog.
func (s *Session) Warn(message remedy.Advice, args ...any) {
	s.Log.With(Remedies(message.Commands())).Warn(message.String(), args...)
}

// Tolerated formats an error after which the run continues. It omits the hints that only suggest running again.
func Tolerated(err error) remedy.Advice {
	return Advice(fault.MapHints(err, func(hint remedy.Advice) remedy.Advice {
		restarts := func(c remedy.Command) bool {
			return c.Is(remedy.Resume) || c.Type == remedy.TypeRepeat && hint == c.Advice()
		}
		if !hint.HasCommandLine() && slices.ContainsFunc(hint.Commands(), restarts) {
			return remedy.None
		}
		return hint
	}))
}

// expandError logs an error in one line. Its commands go to a second attribute, such as errorRemedies.
func expandError(_ []string, a slog.Attr) slog.Attr {
	err, ok := a.Value.Any().(error)
	if !ok {
		return a
	}
	text := Tolerated(err)
	if !text.HasCommandLine() {
		return slog.String(a.Key, text.String())
	}
	return slog.Group("", a.Key, text.String(), a.Key+"Remedies", text.Commands())
}

// quoted collects the suggested commands of the errors that Quote formats during one poll of a wait.
type quoted struct {
	mu       sync.Mutex
	commands []remedy.Command
}

type quotedKey struct{}

// Quote formats an error as one line for a wait's progress message. The wait then also logs the commands in the error's
// hints. ctx must be the context of the poll.
func Quote(ctx context.Context, err error) string {
	text := Advice(err)
	if q, ok := ctx.Value(quotedKey{}).(*quoted); ok {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.commands = append(q.commands, text.Commands()...)
	}
	return text.String()
}
