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

// WithAttrs implements slog.Handler. It drops the step and the network, which the user has just typed.
func (n *noticeHandler) WithAttrs([]slog.Attr) slog.Handler { return n }

// WithGroup implements slog.Handler.
func (n *noticeHandler) WithGroup(string) slog.Handler { return n }

// Handle implements slog.Handler.
func (n *noticeHandler) Handle(_ context.Context, r slog.Record) error {
	line, cause := r.Message, ""
	var details []string
	for a := range r.Attrs {
		switch err, isError := a.Value.Any().(error); {
		case a.Key == "", a.Key == "remedies":
		case a.Key == "error" && isError:
			cause = ": " + n.caller.Render(step.Tolerated(err))
		case a.Key == "error":
			cause = ": " + a.Value.String()
		default:
			details = append(details, a.Key+" "+a.Value.String())
		}
	}
	if len(details) > 0 {
		line += " (" + strings.Join(details, ", ") + ")"
	}
	if r.Level >= slog.LevelWarn {
		line = "warning: " + line
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err := fmt.Fprintln(n.out, strings.Join(strings.FieldsFunc(line+cause, unicode.IsControl), " "))
	return err
}
