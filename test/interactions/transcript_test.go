//go:build e2e && (shared || live)

package interactions

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// recorder keeps the guides' examples current. tools/doclint compares an example with a transcript
// in testdata, and the recorder compares it with a new run. The other lines of a transcript depend on timing.
type recorder struct {
	*network
	flags []string // that a transcript omits
}

// record runs a command of the plugin, and compares its exit code and its output.
func (r recorder) record(t *testing.T, name string, want fault.Code, command string) {
	t.Helper()
	p := r.submit(t, append(strings.Fields(command), r.flags...)...)
	assert.Equal(t, want, r.exitCode(t, p), "exit code of %s", command)
	r.compare(t, name, command, p.output.String())
}

// varying matches the names of runs, hashes and numbers.
var varying = regexp.MustCompile(`(?i:workflow|job)[ /][a-z-]+-\w{5}\b|[0-9A-Fa-f]{40,}|\d+`)

func (r recorder) compare(t *testing.T, name, command, output string) {
	t.Helper()
	output = r.withoutAddedNamespace(output)
	text := strings.NewReplacer(r.namespace, "my-chain", r.dir+"/", "", chainRepository, "chain").Replace("$ kubectl rollcall " + command + "\n" + output)
	path := "testdata/transcripts/" + name + ".txt"
	if os.Getenv("RECORD") != "" {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return
	}
	printed := shapes(text)
	for _, line := range shapes(examplesOf(t, "test/interactions/"+path)) {
		assert.Contains(t, printed, line, "a guide quotes %s; to update it, run this suite with RECORD=1", path)
	}
}

// withoutAddedNamespace removes the flag -n from the end of advised commands. The plugin repeats that flag,
// and the command line of a transcript omits it.
func (r recorder) withoutAddedNamespace(output string) string {
	added := regexp.MustCompile(`(kubectl (?:rollcall )?)([a-z][^;,\n]*?) -n ` + regexp.QuoteMeta(r.namespace) + `\b`)
	return added.ReplaceAllStringFunc(output, func(command string) string {
		m := added.FindStringSubmatch(command)
		if strings.HasSuffix(m[2], "rollcall") || strings.HasSuffix(m[2], "kubectl") || strings.HasPrefix(m[2], "follow ") { // these always name it
			return command
		}
		return m[1] + m[2]
	})
}

// examplesOf returns the console blocks of the documentation that quote a file.
func examplesOf(t *testing.T, file string) (examples string) {
	t.Helper()
	pages, err := filepath.Glob("../../docs/*/*.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)<!-- output: " + regexp.QuoteMeta(file) + " -->\\s*```console\n(.*?)```")
	for _, page := range pages {
		for _, m := range block.FindAllStringSubmatch(readFile(t, page), -1) {
			examples += m[1]
		}
	}
	return examples
}

// shapes returns the lines of a text without what differs between runs.
func shapes(text string) (lines []string) {
	for line := range strings.Lines(varying.ReplaceAllString(text, "N")) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || line == "..." })
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
