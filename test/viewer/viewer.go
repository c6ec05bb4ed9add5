// Package viewer looks at web pages in tests as a person does: with a browser, Debian's
// Chromium, which the program of test/browser drives.
package viewer

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// Viewer has one browser with one page. Its methods fail the test.
type Viewer struct {
	t       *testing.T
	in      io.Writer
	out     *bufio.Reader
	console []string
}

// Start starts a browser that ends with the test.
func Start(t *testing.T) *Viewer {
	t.Helper()
	program, err := gobuild.Build(t.Context(), gobuild.Target{Name: "browser", Dir: "test/browser", Package: "."})
	require.NoError(t, err)
	c := exec.Command(program) //nolint:noctx // it ends with its input
	c.Stderr = os.Stderr
	in, err := c.StdinPipe()
	require.NoError(t, err)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = c.Wait()
	})
	return &Viewer{t: t, in: in, out: bufio.NewReader(out)}
}

func (v *Viewer) do(request map[string]any, into any) {
	v.t.Helper()
	require.NoError(v.t, json.NewEncoder(v.in).Encode(request))
	line, err := v.out.ReadBytes('\n')
	require.NoError(v.t, err, "the browser has ended")
	var a struct {
		Value   json.RawMessage
		Console []string
		Error   string
	}
	require.NoError(v.t, json.Unmarshal(line, &a))
	v.console = append(v.console, a.Console...)
	require.Empty(v.t, a.Error)
	if into != nil {
		require.NoError(v.t, json.Unmarshal(a.Value, into), "%s", a.Value)
	}
}

// Open opens an address on a screen of so many pixels.
func (v *Viewer) Open(address string, width int, dark bool) {
	v.t.Helper()
	v.do(map[string]any{"open": address, "width": width, "dark": dark}, nil)
}

// Until waits for a JavaScript expression to become true.
func (v *Viewer) Until(seconds float64, expression string) {
	v.t.Helper()
	v.do(map[string]any{"until": expression, "seconds": seconds}, nil)
}

// Read evaluates a JavaScript expression.
func (v *Viewer) Read(expression string, into any) {
	v.t.Helper()
	v.do(map[string]any{"eval": expression}, into)
}

// Press presses keys.
func (v *Viewer) Press(keys string) {
	v.t.Helper()
	v.do(map[string]any{"press": keys}, nil)
}

// Picture writes a picture of the whole page.
func (v *Viewer) Picture(file string) {
	v.t.Helper()
	require.NoError(v.t, os.MkdirAll(filepath.Dir(file), 0o755))
	v.do(map[string]any{"picture": file}, nil)
}

// Console returns what pages have written on the console since it was asked for last.
func (v *Viewer) Console() []string {
	defer func() { v.console = nil }()
	return v.console
}
