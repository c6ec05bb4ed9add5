package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestCosmovisorIsDetectedOrSpecified(t *testing.T) {
	t.Parallel()
	variable := corev1.Container{Env: []corev1.EnvVar{{Name: "DAEMON_NAME", Value: "gaiad"}}}
	script := func(text string) corev1.Container { return corev1.Container{Command: []string{"sh", "-c", text}} }
	for name, c := range map[string]struct {
		node         corev1.Container
		field        *bool
		want, hidden bool
	}{
		"the variable":         {node: variable, hidden: true},
		"both variables":       {node: corev1.Container{Env: []corev1.EnvVar{{Name: "DAEMON_NAME"}, {Name: "DAEMON_HOME"}}, Args: []string{"start"}}, hidden: true},
		"the entrypoint":       {node: corev1.Container{Env: variable.Env, Args: []string{"run", "start"}}, want: true},
		"another entrypoint":   {node: corev1.Container{Args: []string{"run", "start"}}},
		"the command":          {node: corev1.Container{Command: []string{"/bin/cosmovisor"}, Args: []string{"run", "start"}}, want: true},
		"an inline script":     {node: script("set -e\nexec cosmovisor run start"), want: true},
		"a comment":            {node: script("# cosmovisor run start\ngaiad start")},
		"only its directory":   {node: script("/home/cosmovisor/current/bin/gaiad start")},
		"specified":            {node: script("/start.sh"), field: new(true), want: true},
		"denied":               {node: script("cosmovisor run start"), field: new(false)},
		"the variable, denied": {node: variable, field: new(false)},
	} {
		n, set := &v1alpha1.ValidatorNetwork{}, &appsv1.StatefulSet{}
		n.Spec.Workload.Cosmovisor, set.Spec.Replicas, set.Spec.Template.Spec.Containers = c.field, new(int32(1)), []corev1.Container{c.node}
		u := NodeStatesOf(roster.LayoutOf(n), set)
		u.setPod(0, &corev1.Pod{Spec: trimPodSpec(&corev1.Pod{Spec: set.Spec.Template.Spec})})
		require.Equal(t, c.want, u.AllRunCosmovisor(roster.Ordinals{0}), name)
		require.Equal(t, c.want || c.hidden, u.ByOrdinal[0].MightRunCosmovisor(), name)
		require.Equal(t, c.hidden, u.IsCosmovisorUncertain(roster.Ordinals{0}), name)
	}
}
