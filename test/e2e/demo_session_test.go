//go:build e2e

package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// record asks for sessionFile to be rewritten.
var record = flag.Bool("record", false, "write "+sessionFile+" from what the commands of the demo's tutorial print")

const sessionFile = "test/e2e/testdata/session.txt"

// session runs the commands of the demo's tutorial, and keeps what they print.
type session struct {
	left []string // commands
	text strings.Builder
	last string // the output of the last command
}

// quickStart reads the commands that follow `eval "$(make -s env)"` in the demo's tutorial.
func quickStart(t *testing.T, d *demo) *session {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(d.root, "docs", "tutorials", "demo.md"))
	require.NoError(t, err)
	_, rest, ok := strings.Cut(string(page), "\neval \"$(make -s env)\"")
	require.True(t, ok)
	_, rest, _ = strings.Cut(rest, "\n")
	block, _, ok := strings.Cut(rest, "```")
	require.True(t, ok)
	s := &session{}
	for line := range strings.Lines(block) {
		command, _, _ := strings.Cut(line, "  #")
		command = strings.TrimSpace(command)
		if command != "" && command != "make down" {
			s.left = append(s.left, command)
		}
	}
	return s
}

// run runs the next command, which must be this one.
func (s *session) run(t *testing.T, d *demo, command string) (output string, code int) {
	t.Helper()
	require.NotEmpty(t, s.left, "the demo's tutorial has no more commands")
	require.Equal(t, s.left[0], command, "the next command of the demo's tutorial")
	s.left = s.left[1:]
	output, code = d.command(t, "bash", "-c", command)
	output = colours.ReplaceAllString(output, "")
	s.last = output
	s.text.WriteString("$ " + command + "\n" + strings.TrimRight(output, "\n ") + "\n")
	if code != 0 {
		fmt.Fprintf(&s.text, "(exit code %d)\n", code)
	}
	s.text.WriteString("\n")
	return output, code
}

// submit runs a command that submits a workflow and waits for it.
func (s *session) submit(t *testing.T, d *demo, command string) workflow {
	t.Helper()
	out, _ := s.run(t, d, command)
	name := regexp.MustCompile(`(?m)^Name: +(\S+)$`).FindStringSubmatch(out)
	require.NotNil(t, name, out)
	return d.named(t, name[1])
}

// finish compares the session with the one that is kept, or writes it.
func (s *session) finish(t *testing.T, d *demo) {
	t.Helper()
	require.Empty(t, s.left, "commands of the demo's tutorial that were not run")
	file := filepath.Join(d.root, sessionFile)
	if *record {
		require.NoError(t, os.WriteFile(file, []byte(s.text.String()), 0o644)) //nolint:gosec // documentation
	}
	kept, err := os.ReadFile(file)
	require.NoError(t, err, "make session writes it")
	require.Equal(t, shape(string(kept)), shape(s.text.String()), "%s is not current: run make session", sessionFile)
}

// A line that says what a command prints, whatever the numbers: the command
// itself, how it ended, a table's columns, or the label of a field.
var telling = regexp.MustCompile(`^(\$ .*|\(exit code \d+\)|[A-Z][A-Z -]+ {2,}[A-Z -]+$|[A-Z][A-Za-z ]+:)`)

// shape is a session without what differs from run to run.
func shape(text string) string {
	var out []string
	begin := 0 // of this command's lines
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "$ ") {
			begin = len(out)
		}
		said := strings.Join(strings.Fields(telling.FindString(strings.TrimRight(line, "\n "))), " ")
		if said != "" && !slices.Contains(out[begin:], said) {
			out = append(out, said)
		}
	}
	return strings.Join(out, "\n")
}
