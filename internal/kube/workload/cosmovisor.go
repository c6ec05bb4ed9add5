package workload

import (
	"path"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/script"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file detects whether a chain node runs under Cosmovisor, which switches the binary at an upgrade without a new
// pod.

const (
	// daemonVariable names the binary that Cosmovisor runs. The variable does not prove that Cosmovisor runs, even
	// together with DAEMON_HOME: some charts set both for scripts that start the binary directly.
	daemonVariable = "DAEMON_NAME"
	// detectedVariable is never set in a real pod. To save memory, this package drops the container arguments of the
	// pods that it lists. If those arguments showed Cosmovisor, it adds this variable to its copy of the pod.
	detectedVariable = "ROLLCALL_COSMOVISOR_DETECTED"
)

// runsCosmovisor reports whether Cosmovisor starts the chain node of a container.
func runsCosmovisor(layout roster.Layout, container corev1.Container) bool {
	if specified := layout.Cosmovisor(); specified != nil {
		return *specified
	}
	return showsCosmovisor(container)
}

// cosmovisorEvidence returns the environment variable to keep when this package trims a listed pod to save memory. The
// trimmed pod loses its arguments and most variables, and must still show whether it runs, or might run, Cosmovisor.
func cosmovisorEvidence(container corev1.Container) []corev1.EnvVar {
	switch {
	case showsCosmovisor(container):
		return []corev1.EnvVar{{Name: detectedVariable}}
	case setsVariable(container, daemonVariable):
		return []corev1.EnvVar{{Name: daemonVariable}}
	}
	return nil
}

func setsVariable(container corev1.Container, name string) bool {
	return slices.ContainsFunc(container.Env, func(e corev1.EnvVar) bool { return e.Name == name })
}

// showsCosmovisor reports whether a container's command line proves that Cosmovisor runs.
func showsCosmovisor(container corev1.Container) bool {
	line := strings.Join(slices.Concat(container.Command, container.Args), " ")
	// A chain's own binary is called with "start", and Cosmovisor with "run start". Without a command, the arguments
	// "run start" therefore show that the image's entrypoint is Cosmovisor.
	isEntrypoint := len(container.Command) == 0 && strings.HasPrefix(line+" ", "run start ") && setsVariable(container, daemonVariable)
	return isEntrypoint || setsVariable(container, detectedVariable) ||
		strings.Contains(line, "cosmovisor") && slices.ContainsFunc(script.Of(container).Commands, callsCosmovisor)
}

// callsCosmovisor reports whether a command has "cosmovisor run" or "cosmovisor start". A binary that merely lies in
// Cosmovisor's directory does not count.
func callsCosmovisor(words []string) bool {
	i := slices.IndexFunc(words, func(word string) bool { return path.Base(word) == "cosmovisor" })
	return i >= 0 && i+1 < len(words) && (words[i+1] == "run" || words[i+1] == "start")
}

// IsCosmovisorUncertain reports whether a pod of these validators sets DAEMON_NAME, while neither its
// command nor spec.workload.cosmovisor shows whether Cosmovisor runs.
func (u *NodeStates) IsCosmovisorUncertain(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(u.NodesOf(ordinals), func(ordinal int) bool { return suggestsCosmovisor(u.Layout, NodeContainer(u.ByOrdinal[ordinal].Pod)) })
}

func suggestsCosmovisor(layout roster.Layout, container corev1.Container) bool {
	return layout.Cosmovisor() == nil && setsVariable(container, daemonVariable) && !showsCosmovisor(container)
}

// MightRunCosmovisor reports whether the node certainly runs Cosmovisor, or only sets DAEMON_NAME. DAEMON_NAME is weak
// evidence, but a script may start Cosmovisor without any other sign. Callers accept this evidence to permit an upgrade
// without a new image, in which Cosmovisor switches the binary. To suppress an alert, they need certainty, and must use
// RunsCosmovisor.
func (u NodeState) MightRunCosmovisor() bool { return u.RunsCosmovisor || u.SuggestsCosmovisor }

// AllRunCosmovisor reports whether Cosmovisor runs in the pods of all these validators, and in the pods
// that would replace them.
func (u *NodeStates) AllRunCosmovisor(ordinals roster.Ordinals) bool {
	return len(ordinals) > 0 && !slices.ContainsFunc(u.NodesOf(ordinals), func(ordinal int) bool {
		state := u.ByOrdinal[ordinal]
		podRunsCosmovisor := runsCosmovisor(u.Layout, NodeContainer(state.Pod))
		// Rollcall does not know the pod template of a node that it only monitors, so the pod alone decides.
		if u.Layout.IsWatchOnly(ordinal) {
			return !podRunsCosmovisor
		}
		return !state.RunsCosmovisor || state.Pod != nil && !podRunsCosmovisor
	})
}
