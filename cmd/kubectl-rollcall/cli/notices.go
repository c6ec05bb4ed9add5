package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"unicode"
)

// notices prints the log of the plugin's own session in the form of its other messages.
type notices struct {
	mu  sync.Mutex
	out io.Writer
}

// Enabled implements slog.Handler.
func (*notices) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// WithAttrs implements slog.Handler. It drops the step and the network, which the user has just typed.
func (n *notices) WithAttrs([]slog.Attr) slog.Handler { return n }

// WithGroup implements slog.Handler.
func (n *notices) WithGroup(string) slog.Handler { return n }

// Handle implements slog.Handler.
func (n *notices) Handle(_ context.Context, r slog.Record) error {
	line, cause := r.Message, ""
	var details []string
	for a := range r.Attrs {
		if a.Key == "error" {
			cause = ": " + a.Value.String()
		} else {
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
