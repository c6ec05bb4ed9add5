//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The pod of a roll is evicted while the first validator has an image that does not exist. The Role is
// that of an earlier release, so the roll cannot find that out in advance.
func evictedRoll(t *testing.T, n *network) {
	n.forbidPulls(t)
	before, good := n.podUIDs(t), revisionOf(n.pod(t, 0))
	bad := n.setImage(t, missingImage)
	p := n.submit(t, "roll", "--ready-timeout=60s")
	n.during(t, p, "the pod with the missing image", func() bool {
		pod := n.findPod(t, 0)
		return pod != nil && revisionOf(pod) == bad
	})
	evicted := n.lastAttempt(t)
	n.kubectl(t, "delete", "pod", evicted.Name, "--wait=false")

	code := n.exitCode(t, p)
	retry := n.lastAttempt(t)
	require.NotEqual(t, evicted.UID, retry.UID, "Argo did not retry the run")
	require.Equal(t, good, revisionOf(n.pod(t, 0)), "revision after the retry")
	exit := lastExit(retry, "run")
	require.NotNil(t, exit, "termination of the retry")
	require.Equal(t, fault.Code(exit.ExitCode), code, "the plugin must exit with the code of the last attempt")
	require.NotEqual(t, fault.OK, code)
	// On a busy machine the retry times out before the restored pod signs, and reconcile proves it.
	n.reconcileUntil(t, "the proof of the rollback", func() bool { return n.rosterEntry(t, 0).Transition == nil })
	require.Equal(t, good, revisionOf(n.pod(t, 0)), "revision after reconcile")
	require.Contains(t, n.resource(t).Status.FailedRevisions, bad)
	n.requireOnlyRestarted(t, before, 0)
	n.setImage(t, n.image)
}

// forbidPulls removes the permission to create pods from the network's Role.
func (n *network) forbidPulls(t *testing.T) {
	t.Helper()
	roles := n.kube.RbacV1().Roles(n.namespace)
	role, err := roles.Get(t.Context(), "rollcall-network-"+n.namespace, metav1.GetOptions{})
	require.NoError(t, err)
	role.Rules = slices.DeleteFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Verbs, "create") })
	_, err = roles.Update(t.Context(), role, metav1.UpdateOptions{})
	require.NoError(t, err)
}

// The node cannot start with the settings in the ConfigMap, which are not part of the pod template.
func badSettings(t *testing.T, n *network) {
	before := n.podUIDs(t)
	good := n.setConfig(t, badConfig)

	n.requireExit(t, n.submit(t, "roll", validator(3)), fault.TimedOut)
	n.awaitHealthy(t) // although the ConfigMap is still wrong
	n.requireOnlyRestarted(t, before, 3)
	status := n.outputOf(t, fault.OK, "status")
	assertMentions(t, status, validator(3)+" failed with the last change of ConfigMap chain-settings, and returned to the previous settings")
	require.NotContains(t, status, "roll "+validator(0), "advice to spread the setting")
	n.setConfig(t, good)
}

// badConfig is a config.toml with which a node exits.
const badConfig = `p2p.seeds = "zz@validator-1.validator:26656"`

// isolatingArgs keep a node from finding any peer.
var isolatingArgs = []string{"--p2p.laddr=tcp://127.0.0.1:26656", "--p2p.persistent_peers=", "--p2p.pex=false"}

// setConfig replaces config.toml in the nodes' ConfigMap.
func (n *network) setConfig(t *testing.T, text string) (previous string) {
	t.Helper()
	maps := n.kube.CoreV1().ConfigMaps(n.namespace)
	settings, err := maps.Get(t.Context(), "chain-settings", metav1.GetOptions{})
	require.NoError(t, err)
	previous, settings.Data["config.toml"] = settings.Data["config.toml"], text
	_, err = maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	require.NoError(t, err)
	return previous
}

// The only pod of a StatefulSet becomes ready with a new template but does not sign. Kubernetes
// then treats the new revision as the current one.
func singlePodRollback(t *testing.T, n *network) {
	before, good := n.podUIDs(t), n.pod(t, 0)
	n.kubectl(t, "patch", "statefulset", validator(0)+"-node", "--type=json", "-p", `[
		{"op": "remove", "path": "/spec/template/spec/containers/0/readinessProbe"},
		{"op": "add", "path": "/spec/template/spec/containers/0/args", "value": ["`+strings.Join(isolatingArgs, `", "`)+`"]}]`)

	n.requireExit(t, n.submit(t, "roll", validator(0), "--ready-timeout=45s"), fault.TimedOut)
	require.Equal(t, revisionOf(good), revisionOf(n.pod(t, 0)), "revision after the rollback")
	n.requireOnlyRestarted(t, before, 0)
}

// The manifest specifies OnDelete. It must remain valid after a roll.
func ownersOnDelete(t *testing.T, n *network) {
	before, revision := n.podUIDs(t), n.changeTemplate(t)
	n.rollcall(t, "roll", validator(1))

	require.Equal(t, revision, revisionOf(n.pod(t, 1)))
	n.apply(t, n.desiredState(t))
	require.Equal(t, appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}, n.statefulSet(t).Spec.UpdateStrategy)
	n.requireOnlyRestarted(t, before, 1)
}

// A jailed validator needs a new template before it can run. A roll cannot unjail it.
func jailedValidator(t *testing.T, n *network) {
	address := n.rosterEntry(t, 3).Address
	n.audit.plannedJails = []string{address}
	n.setImage(t, missingImage)
	n.deletePod(t, 3)
	n.setImage(t, n.image)
	fixed := n.changeTemplate(t)
	n.until(t, "the jailing", func() bool { return !slices.Contains(n.validatorSet(t), address) })

	n.rollcall(t, "roll", validator(3))
	pod := n.awaitPod(t, 3, "to be ready", isReady)
	require.Equal(t, fixed, revisionOf(pod))

	n.patchResource(t, `{"spec": {"safety": {"unjail": true}}}`)
	n.rollcall(t, "scale", "4", "--lock-wait=0s")
	require.Contains(t, n.validatorSet(t), address)
}

// A template passes its first trial. In the next batch, one pod fails while the other signs on trial.
func failedBatch(t *testing.T, n *network) {
	good, image := revisionOf(n.pod(t, 0)), loadImage(t, "with-shell", binary(t, "demo-chain"), withBusybox(t))
	n.patchResource(t, `{"spec": {"safety": {"faultBudget": 0}}}`)
	n.kubectl(t, "patch", "statefulset", "validator", "-p", `{"spec": {"minReadySeconds": 70, "template": {"spec": {"initContainers": [{
		"name": "check", "image": "`+image+`", "command": ["busybox", "test", "$(POD)", "!=", "validator-2"],
		"env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
		"securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}}}`)

	n.requireExit(t, n.submit(t, "roll", "--at-once=2"), fault.TimedOut) // the audit fails on a jailing
	require.Contains(t, n.resource(t).Status.LastOperation.Message,
		"validator-2 did not sign with the new pod template, and the batch of validator-1, validator-2 was rolled back")
	for i := 1; i < n.validators; i++ {
		require.Equal(t, good, revisionOf(n.pod(t, i)), validator(i))
	}
}
