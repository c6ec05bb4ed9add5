package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestOutputInAPageMustBeRecorded(t *testing.T) {
	t.Parallel()
	const comment = "<!-- output: testdata/a.golden -->\n"
	for page, want := range map[string]string{
		comment + "```console\n$ run\none\n...\nthree\n```\n":        "",
		"1. Step\n   " + comment + "   ```console\n   two\n   ```\n": "",
		comment + "```console\nthree\none\n```\n":                    `does not have the line "one"`,
		comment + "```console\n$ walk\n```\n":                        `does not have the line "$ walk"`,
		"```console\none\n```\n":                                     "needs the comment",
		"<!-- output: gone -->\n```console\none\n```\n":              "gone does not exist",
	} {
		found, err := lint(fstest.MapFS{"a.md": {Data: []byte(page)}, "testdata/a.golden": {Data: []byte("$ run\none  \ntwo\nthree\n")}}, nil)
		require.NoError(t, err)
		if want == "" {
			require.Empty(t, found, page)
			continue
		}
		require.Len(t, found, 1, page)
		require.Contains(t, found[0], want)
	}
}
