package main

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func passed(kubernetes, argo string) result {
	return result{Kubernetes: kubernetes, Argo: argo, Scenes: []scene{{"7 again", true}, {"3 is refused", true}}}
}

func TestVerdict(t *testing.T) {
	t.Parallel()
	ended := errors.New("exit status 1")
	cases := map[string]struct {
		result result
		passed bool
		want   string
	}{
		"all scenes passed":         {passed("v1.30.14", "v3.6.18"), true, "passed, 2 scenes"},
		"a scene failed":            {result{Scenes: []scene{{"7 again", true}, {"3 is refused", false}}, err: ended}, false, "FAILED: 3 is refused"},
		"no cluster came up":        {result{err: ended}, false, "FAILED before the first scene: exit status 1"},
		"something was left behind": {result{Scenes: []scene{{"7 again", true}}, err: ended}, false, "FAILED outside of the scenes: exit status 1"},
		"nothing ran":               {result{}, false, "FAILED before"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.passed, c.result.passed())
			require.Contains(t, c.result.verdict(), c.want)
		})
	}
}

func TestReplaceTouchesOnlyTheTable(t *testing.T) {
	t.Parallel()
	all := []result{passed("v1.30.14", "v3.6.18"), passed("v1.37.2", "v4.1.4")}
	once, err := replace("# Versions\n\n"+begin+"old\n"+end+"\nMore.\n", all)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(once, "# Versions\n\n"))
	require.True(t, strings.HasSuffix(once, end+"\nMore.\n"))
	require.Contains(t, once, "| 1.30.14 | 3.6.18 |\n| 1.37.2 | 4.1.4 |\n")
	require.NotContains(t, once, "old")
	twice, err := replace(once, all)
	require.NoError(t, err)
	require.Equal(t, once, twice)
	_, err = replace("# Versions\n", all)
	require.ErrorContains(t, err, "not marked")
}

func TestTheDocumentHasAPlaceForTheTable(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("../../" + document)
	require.NoError(t, err)
	_, err = replace(string(raw), nil)
	require.NoError(t, err)
}

func TestAPairIsTwoReleases(t *testing.T) {
	t.Parallel()
	require.ErrorContains(t, run(t.Context(), []string{"1.30"}), `"1.30": write it as KUBERNETES+ARGO`)
}

func TestEveryReleaseOfKubernetesIsCovered(t *testing.T) {
	t.Parallel()
	// The list is internal to another module.
	source, err := os.ReadFile("../cluster/internal/release/release.go")
	require.NoError(t, err)
	var releases, covered []string
	for _, match := range regexp.MustCompile(`\{Line: "([0-9.]+)"`).FindAllStringSubmatch(string(source), -1) {
		releases = append(releases, match[1])
	}
	for _, pair := range covering {
		kubernetes, _, _ := strings.Cut(pair, "+")
		covered = append(covered, kubernetes)
	}
	require.ElementsMatch(t, releases, covered)
}
