package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConsoleBlocksAreFilledFromTranscripts(t *testing.T) {
	t.Parallel()
	const recorded = "\n$ run fast\none  \n\n$ wait\n$ run\ntwo\n\n$ run\nthree\n"
	const fromArgo = "$ argo\nName: up\nParameters:\n  n: 5\nup-12: Plan: one\nup-12:   stake waiting: a\nup-12:   stake done\nup-12: msg=exited argo=true"
	block := func(source, content string) string {
		return "<!-- transcript: " + source + " -->\n```console\n" + content + "```\n"
	}
	for name, c := range map[string]struct{ page, filled, problem string }{
		"an empty block gets the whole file": {block("a.txt", ""), block("a.txt", "$ run fast\none\n\n$ wait\n$ run\ntwo\n\n$ run\nthree\n"), ""},
		"each block gets the first run of its command": {
			block("a.txt $ run", "...\n") + "Text.\n" + block("a.txt $ wait", ""),
			block("a.txt $ run", "$ run\ntwo\n") + "Text.\n" + block("a.txt $ wait", "$ wait\n"), "",
		},
		"a block in a list keeps its indentation": {
			"1. Step\n   <!-- transcript: a.txt $ run -->\n   ```console\n   ```\n",
			"1. Step\n   <!-- transcript: a.txt $ run -->\n   ```console\n   $ run\n   two\n   ```\n", "",
		},
		"an excerpt omits waiting steps and what argo adds": {
			"<!-- excerpt: argo.txt -->\n```console\n```\n", "<!-- excerpt: argo.txt -->\n```console\n$ argo\nPlan: one\n  stake done\n```\n", "",
		},
		"a pattern selects the lines of an excerpt, and the command stays": {
			"<!-- excerpt /^Plan|waiting/: argo.txt -->\n```console\n```\n",
			"<!-- excerpt /^Plan|waiting/: argo.txt -->\n```console\n$ argo\nPlan: one\n  stake waiting: a\n```\n", "",
		},
		"a pattern must select a line": {page: "<!-- excerpt /gone/: argo.txt -->\n```console\n```\n", problem: "no line matches /gone/"},
		"a pattern must be valid":      {page: "<!-- excerpt /(/: argo.txt -->\n```console\n```\n", problem: "error parsing regexp"},
		"a block needs a source":       {page: "```console\none\n```\n", problem: "needs the comment"},
		"the file must exist":          {page: block("gone.txt", "one\n"), problem: "gone.txt"},
		"the command must be recorded": {page: block("a.txt $ walk", "one\n"), problem: `does not have the line "$ walk"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(root, "a.txt"), []byte(recorded), 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(root, "argo.txt"), []byte(fromArgo), 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(root, "a.md"), []byte(c.page), 0o600))
			before, err := lint(os.DirFS(root), nil)
			require.NoError(t, err)
			require.NotEmpty(t, before)

			require.NoError(t, fill(root, nil))
			page, err := os.ReadFile(filepath.Join(root, "a.md"))
			require.NoError(t, err)
			after, err := lint(os.DirFS(root), nil)
			require.NoError(t, err)
			if c.problem == "" {
				require.Equal(t, c.filled, string(page))
				require.Empty(t, after)
				return
			}
			require.Equal(t, c.page, string(page))
			require.Len(t, after, 1)
			require.Contains(t, after[0], c.problem)
		})
	}
}
