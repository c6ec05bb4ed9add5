package workload

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

const (
	// daemonVariable names the binary that Cosmovisor runs. It proves nothing, not even beside
	// DAEMON_HOME: charts also set both for scripts that start the binary directly.
	daemonVariable = "DAEMON_NAME"
	// detectedVariable is never set in a real pod. The function abridged adds it when it drops the arguments that show
	// Cosmovisor.
	detectedVariable = "ROLLCALL_COSMOVISOR_DETECTED"
)

// cosmovisorCommand matches a command line or an inline script, but no path below Cosmovisor's directory.
var cosmovisorCommand = regexp.MustCompile(`(?m)^([^#\n]*[\s/])?cosmovisor[ \t]+(run|start)\b`)

// runsCosmovisor reports whether Cosmovisor starts the chain node of a container.
func runsCosmovisor(o roster.Order, c corev1.Container) bool {
	if specified := o.Cosmovisor(); specified != nil {
		return *specified
	}
	return showsCosmovisor(c)
}

// cosmovisorMark returns the variable that preserves the evidence of Cosmovisor in a listed pod, whose arguments are
// dropped to save memory.
func cosmovisorMark(c corev1.Container) []corev1.EnvVar {
	switch {
	case showsCosmovisor(c):
		return []corev1.EnvVar{{Name: detectedVariable}}
	case setsVariable(c, daemonVariable):
		return []corev1.EnvVar{{Name: daemonVariable}}
	}
	return nil
}

func setsVariable(c corev1.Container, name string) bool {
	return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == name })
}

func showsCosmovisor(c corev1.Container) bool {
	line := strings.Join(slices.Concat(c.Command, c.Args), " ")
	// A chain's own binary takes "start", so "run start" shows that the image's entrypoint is Cosmovisor.
	entrypoint := len(c.Command) == 0 && strings.HasPrefix(line+" ", "run start ") && setsVariable(c, daemonVariable)
	return entrypoint || setsVariable(c, detectedVariable) || cosmovisorCommand.MatchString(line)
}

// MayHideCosmovisor reports whether a pod of these validators sets DAEMON_NAME, while neither its
// command nor spec.workload.cosmovisor shows whether Cosmovisor runs.
func (u *Units) MayHideCosmovisor(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(u.NodesOf(ordinals), func(o int) bool { return suggestsCosmovisor(u.Order, NodeContainer(u.Each[o].Pod)) })
}

func suggestsCosmovisor(o roster.Order, c corev1.Container) bool {
	return o.Cosmovisor() == nil && setsVariable(c, daemonVariable) && !showsCosmovisor(c)
}

// MaySwitch reports whether the node may change its binary without a new pod. That is enough to
// permit an operation, because a script can hide Cosmovisor. Only Switches silences an alert.
func (u Unit) MaySwitch() bool { return u.Switches || u.SuggestsCosmovisor }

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
