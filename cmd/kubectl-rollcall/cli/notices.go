package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"unicode"

	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// noticeHandler is a slog.Handler that prints log records as plain lines, like the plugin's other messages.
type noticeHandler struct {
	mu     sync.Mutex
	out    io.Writer
	caller remedy.Caller
}

// Enabled implements slog.Handler.
func (*noticeHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}

// WithAttrs implements slog.Handler. It ignores the attributes, which name the command and the network that the user has just typed.
func (n *noticeHandler) WithAttrs([]slog.Attr) slog.Handler { return n }

// WithGroup implements slog.Handler.
func (n *noticeHandler) WithGroup(string) slog.Handler { return n }

// Handle implements slog.Handler. It prints one line of the form "warning: MESSAGE (KEY VALUE, ...): ERROR".
func (n *noticeHandler) Handle(_ context.Context, record slog.Record) error {
	line, cause := record.Message, ""
	var details []string
	for attr := range record.Attrs {
		switch err, isError := attr.Value.Any().(error); {
		case attr.Key == "", attr.Key == "remedies":
		case attr.Key == "error" && isError:
			cause = ": " + n.caller.Render(step.ToleratedErrorAdvice(err))
		case attr.Key == "error":
			cause = ": " + attr.Value.String()
		default:
			details = append(details, attr.Key+" "+attr.Value.String())
		}
	}
	if len(details) > 0 {
		line += " (" + strings.Join(details, ", ") + ")"
	}
	if record.Level >= slog.LevelWarn {
		line = "warning: " + line
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err := fmt.Fprintln(n.out, strings.Join(strings.FieldsFunc(line+cause, unicode.IsControl), " "))
	return err
}
