package haltheight

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestWhatCompetesWithTheHaltVariable(t *testing.T) {
	t.Parallel()
	const variable = "GAIAD_HALT_HEIGHT"
	for name, c := range map[string]struct {
		node corev1.Container
		want string
	}{
		"another flag":             {node: corev1.Container{Args: []string{"start", "--halt-time=0"}}},
		"the flag":                 {corev1.Container{Args: []string{"--halt-height", "0"}}, "--halt-height"},
		"the flag in the command":  {corev1.Container{Command: []string{"gaiad", "--halt-height=0"}}, "--halt-height"},
		"a flag with the variable": {node: corev1.Container{Args: []string{"--halt-height=$(" + variable + ")"}}},
		"the chart's variable":     {corev1.Container{Env: []corev1.EnvVar{{Name: variable, Value: "0"}}}, variable},
		"Rollcall's variable":      {node: corev1.Container{Env: []corev1.EnvVar{{Name: variable, Value: "9"}, {Name: "ROLLCALL_HALT_VARIABLE", Value: variable}}}},
	} {
		require.Equal(t, c.want, existingHaltSetting(c.node, variable), name)
	}
}
