//go:build e2e

package e2e

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file tests what keeps a pod from being stopped, on a release that was installed and adopted with the defaults.

// drainPod runs kubectl drain for one validator's pod, and uncordons its Kubernetes node afterwards.
func (s *scriptedSite) drainPod(t *testing.T, ordinal int, timeout string) (isEvicted bool) {
	t.Helper()
	pod := s.pod(t, ordinal)
	defer s.cordon(t, pod.Spec.NodeName)()
	drain := background(t, exec.CommandContext(t.Context(), "kubectl", "drain", pod.Spec.NodeName, "--timeout="+timeout,
		"--pod-selector=statefulset.kubernetes.io/pod-name="+pod.Name))
	s.until(t, "the end of the drain", drain.exited)
	return s.exitCode(t, drain) == fault.OK
}

// awaitBudget waits until the reason of the closed budget contains a text, or with an empty text until the budget is open.
func (s *scriptedSite) awaitBudget(t *testing.T, reason string) {
	t.Helper()
	s.until(t, "the budget's reason to be: "+reason, func() bool {
		shown := s.kubectl(t, "get", "pdb", "-o", `jsonpath={.items[*].metadata.annotations.rollcall\.dev/held}`)
		return strings.Contains(shown, reason) && (reason != "" || shown == "")
	})
}

func drainWaitsForAnEdit(t *testing.T, s *scriptedSite) {
	const ordinal = 2
	s.awaitBudget(t, "")
	pods := s.podUIDs(t)
	s.kubectl(t, "patch", "configmap", "node-settings", "-p", `{"data":{"PRUNING":"sometimes"}}`)
	s.awaitBudget(t, "ConfigMap node-settings")
	require.False(t, s.drainPod(t, ordinal, "8s"))
	require.Contains(t, s.outputOf(t, fault.OK, "status"), "a drain waits")
	require.Empty(t, s.replaced(t, pods))

	s.kubectl(t, "patch", "configmap", "node-settings", "-p", `{"data":{"PRUNING":"default"}}`)
	s.kubectl(t, "label", "configmap", "node-settings", "reviewed=true")
	require.True(t, s.drainPod(t, ordinal, "2m"))
	s.awaitHealthy(t)
	s.requireOnlyRestarted(t, pods, ordinal)
}

func deletedClaimKeepsItsPod(t *testing.T, s *scriptedSite) {
	const ordinal = 1
	claim, pods := "data-"+validator(ordinal), s.podUIDs(t)
	volume := s.hostPath(t, claim)
	s.kubectl(t, "annotate", "pvc", claim, "rollcall.dev/break-glass=mistake")
	s.kubectl(t, "delete", "pvc", claim, "--wait=false")
	s.requireRefused(t, []string{"roll"}, claim, "is being deleted")
	s.assertCheck(t, diag.ClaimDeletion, diag.Failed, claim)
	s.awaitBudget(t, claim)
	require.False(t, s.drainPod(t, ordinal, "8s"))

	status := s.outputOf(t, fault.OK, "status")
	commands := regexp.MustCompile(`kubectl [^;\n]*(?:persistentvolume|accept-data-loss)[^;\n]*`).FindAllString(status, 2)
	require.Len(t, commands, 2, status)
	for _, command := range commands {
		execute(t, "", "sh", "-c", command)
	}
	s.operate(t, fault.OK, "roll", validator(ordinal))
	s.awaitHealthy(t)
	s.requireOnlyRestarted(t, pods, ordinal)
	require.Equal(t, volume, s.hostPath(t, claim), "the volume of the new claim")
	s.kubectl(t, "annotate", "vnet", s.namespace, "rollcall.dev/accept-data-loss-")
}

func cordonAfterAdoption(t *testing.T, s *scriptedSite) {
	node := s.nodeOf(t, 0)
	s.cordon(t, node)
	s.requireRefused(t, []string{"roll", validator(0)}, node+" is cordoned")
	pods := s.podUIDs(t)
	s.kubectl(t, "create", "job", "by-hand", "--from=cronjob/roll")
	s.kubectl(t, "wait", "job/by-hand", "--for=condition=Failed", "--timeout=1m")
	require.Empty(t, s.replaced(t, pods))
}
