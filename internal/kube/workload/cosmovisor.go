package workload

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

// cosmovisorVariable names the binary that Cosmovisor runs. Cosmovisor requires it.
const cosmovisorVariable = "DAEMON_NAME"

// cosmovisorCommand matches a command line or an inline script, but no path below Cosmovisor's directory.
var cosmovisorCommand = regexp.MustCompile(`(?m)^([^#\n]*[\s/])?cosmovisor[ \t]+(run|start)\b`)

// runsCosmovisor reports whether Cosmovisor starts the chain node of a container.
func runsCosmovisor(o roster.Order, c corev1.Container) bool {
	if specified := o.Cosmovisor(); specified != nil {
		return *specified
	}
	return showsCosmovisor(c)
}

// cosmovisorMark stands for the evidence of Cosmovisor in an abridged pod, which has no arguments.
func cosmovisorMark(c corev1.Container) []corev1.EnvVar {
	if !showsCosmovisor(c) {
		return nil
	}
	return []corev1.EnvVar{{Name: cosmovisorVariable}}
}

func showsCosmovisor(c corev1.Container) bool {
	if slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == cosmovisorVariable }) {
		return true
	}
	return cosmovisorCommand.MatchString(strings.Join(slices.Concat(c.Command, c.Args), " "))
}

// RunCosmovisor reports whether Cosmovisor runs in the pods of all these validators, and in the pods
// that would replace them.
func (u *Units) RunCosmovisor(ordinals roster.Ordinals) bool {
	return len(ordinals) > 0 && !slices.ContainsFunc(u.NodesOf(ordinals), func(o int) bool {
		unit := u.Each[o]
		inPod := runsCosmovisor(u.Order, NodeContainer(unit.Pod))
		if u.Order.WatchOnly(o) {
			return !inPod
		}
		return !unit.Switches || unit.Pod != nil && !inPod
	})
}
