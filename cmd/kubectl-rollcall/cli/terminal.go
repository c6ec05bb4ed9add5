package cli

import (
	"io"
	"log/slog"
	"os"

	"golang.org/x/term"

	"github.com/rollcall-dev/rollcall/internal/step/steplog"
)

// terminalWidth returns the number of columns of w, or 0 unless w is a terminal that can redraw lines.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// ANSI colour codes.
const (
	green  = "32"
	yellow = "33"
	red    = "31"
	cyan   = "36"
)

// colourize wraps text in an ANSI colour code if w is a terminal and NO_COLOR is not set.
func colourize(w io.Writer, colour, text string) string {
	if terminalWidth(w) == 0 || os.Getenv("NO_COLOR") != "" {
		return text
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}

// writerTerminal adapts a writer to the interface steplog.Terminal, through which progress output is sized and coloured.
type writerTerminal struct{ w io.Writer }

// Width implements steplog.Terminal.
func (s writerTerminal) Width() int { return terminalWidth(s.w) }

// Highlight implements steplog.Terminal.
func (s writerTerminal) Highlight(level slog.Level, text string) string {
	if level >= slog.LevelError {
		return colourize(s.w, red, text)
	}
	return colourize(s.w, yellow, text)
}

func newProgress(out, errOut io.Writer) *steplog.Progress {
	return steplog.NewProgress(out, errOut, writerTerminal{out})
}
