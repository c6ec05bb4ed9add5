//go:build e2e

package e2e

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// recorder keeps the guides' examples current. tools/doclint copies the transcripts in testdata into the
// guides, and the recorder compares their outlines with a new run.
type recorder struct {
	*network
	flags []string // that a transcript omits
}

// record runs a command of the plugin, compares its exit code and its output, and returns the output.
func (r recorder) record(t *testing.T, name string, want fault.Code, command string) string {
	t.Helper()
	args := append(strings.Fields(command), r.flags...)
	if slices.Contains([]string{"remove", "replace", "recover"}, args[0]) { // a guide's reader confirms on a terminal
		args = append(args, "--yes")
	}
	p := r.submitAsTyped(t, args...)
	assert.Equal(t, want, r.exitCode(t, p), "exit code of %s", command)
	r.compare(t, name, command, p.output.String())
	return p.output.String()
}

func (r recorder) compare(t *testing.T, name, command, output string) {
	t.Helper()
	output = strings.ReplaceAll(output, " --as ann", "") // advice repeats the impersonation of sharedSite, which the command line omits
	r.keep(t, name, "kubectl rollcall "+command, r.withoutAddedNamespace(output))
}

// keep compares the output of any command line with its transcript, or rewrites the transcript.
func (r recorder) keep(t *testing.T, name, line, output string) {
	t.Helper()
	shown := "my-chain"
	if strings.HasPrefix(r.namespace, "my-") { // a tutorial has chosen it
		shown = r.namespace
	}
	text := strings.NewReplacer(r.namespace, shown, r.dir+"/", "", chainRepository, "chain").Replace("$ " + line + "\n" + colours.ReplaceAllString(output, ""))
	path := "testdata/transcripts/" + name + ".txt"
	if os.Getenv("RECORD") != "" {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return
	}
	assert.Subset(t, outline(text), outline(readFile(t, path)), "to update %s, run this scenario with RECORD=1, and then make generate", path)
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

var (
	colours = regexp.MustCompile("\x1b\\[[0-9;]*m") // argo prints them without a terminal too
	// varying matches the names of runs, hashes and numbers.
	varying = regexp.MustCompile(`(?i:workflow|job)[ /][a-z-]+-\w{5}\b|[0-9A-Fa-f]{40,}|\d+`)
	// commandOrTitles matches a command, or the column titles of a table.
	commandOrTitles = regexp.MustCompile(`^(\$ .*|[A-Z][A-Z -]+)$`)
	// labeled matches the title of a plan, a part of an error, or the line of a step.
	labeled = regexp.MustCompile(`^((Plan|error|cause|next):|  [a-z][a-z-]+ {2,}|  verify-consensus )`)
)

// outline returns the parts of a transcript that do not depend on timing: the command, the column titles, and
// the first words of the plan, of an error and of each step's result.
func outline(text string) []string {
	parts := map[string]string{}
	for line := range strings.SplitSeq(varying.ReplaceAllString(text, "N"), "\n") {
		words := strings.Fields(line)
		switch {
		case commandOrTitles.MatchString(line):
			parts[line] = strings.Join(words, " ")
		case labeled.MatchString(line) && !strings.Contains(line, " waiting") && !strings.Contains(line, " warning"):
			parts[words[0]] = strings.Join(words[:min(len(words), 4)], " ")
		}
	}
	return slices.Sorted(maps.Values(parts))
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
