package script

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestTheLastCommandOfAScript(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		`echo "node #1"; exec simd start --home /data`: {"exec", "simd", "start", "--home", "/data"},
		`simd start --home "/my data" # --home /old`:   {"simd", "start", "--home", "/my data"},
		`simd $FLAGS --home $HOME_DIR`:                 {"simd", "--a", "--b", "--home", "$HOME_DIR"},
		`D=$HOME/a && simd --home=${D}`:                {"simd", "--home=/chain/a"},
		`simd --home ${UNSEEN:-/default} $(HOME)`:      {"simd", "--home", "$UNSEEN", "/chain"},
		"if true; then D=/a; fi\nsimd $D":              {"simd", "$D"},
		`HOME=/a; simd $HOME`:                          {"simd", "$HOME"},
		`exec sh -c "simd start"`:                      {"simd", "start"},
		`simd "start`:                                  {"sh", "-ec", `simd "start`},
	} {
		commands := Of(corev1.Container{
			Command: []string{"sh", "-ec"}, Args: []string{text},
			Env: []corev1.EnvVar{{Name: "HOME", Value: "/chain"}, {Name: "FLAGS", Value: "--a --b"}},
		}).Commands
		require.Equal(t, want, commands[len(commands)-1], text)
	}
}

func TestTheTextHasWhatAScriptWritesButNoComment(t *testing.T) {
	t.Parallel()
	text := Of(corev1.Container{Args: []string{"-c", "# old = 1\nN=10\ncat >config.toml <<END\nheight = $N\nEND\nX=$(echo inner)"}}).Text()
	require.Contains(t, text, "height = 10\n")
	require.Contains(t, text, "echo inner\n")
	require.NotContains(t, text, "old")
}
