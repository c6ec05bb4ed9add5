//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// The first attempt names a variable that the binary does not read. The second derives the name.
func haltHeightWithoutWrapper(t *testing.T, s *scriptedSite) {
	image := loadImage(t, "scripted-fork", binary(t, "demo-chain"), withBusybox(t), "--env=RELEASE=2")
	distant := []string{"upgrade", image, "--halt-height", fmt.Sprint(distantUpgrade)}
	hasSetting := func() bool {
		return strings.Contains(s.kubectl(t, "get", "pods", "-l", validatorSelector, "-o", "jsonpath={..env}")+fmt.Sprint(s.statefulSet(t).Spec.Template.Spec.Containers[0].Env), "_HALT_")
	}
	s.patchResource(t, `{"spec": {"chain": {"options": {"haltHeightVariable": "POD"}}}}`)
	s.requireRefused(t, distant, "sets POD itself")

	s.patchResource(t, `{"spec": {"chain": {"options": {"haltHeightVariable": "OTHERD_HALT_HEIGHT"}}}}`)
	s.allowOneRestart(t)
	assertMentions(t, s.operate(t, fault.Refused, distant...), "did not confirm", "OTHERD_HALT_HEIGHT", "haltHeightVariable")
	s.until(t, "the warning", func() bool { return s.condition(t, v1alpha1.ConditionUpgradeUnprepared) == metav1.ConditionTrue })
	s.patchResource(t, `{"spec": {"upgrades": null, "chain": {"options": {"haltHeightVariable": null}}}}`)
	s.until(t, "the removal of the setting", func() bool {
		return !hasSetting() && s.resource(t).Status.LastOperation.Phase == v1alpha1.OperationSucceeded
	})
	s.onPoll = nil
	s.awaitHealthy(t)

	height := s.height(t) + 170
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	upgrade := []string{"upgrade", image, "--halt-height", fmt.Sprint(height), "--without-argo"}
	s.run(t, fault.OK, append(upgrade, "--dry-run")...)
	p := s.submit(t, upgrade...)
	s.during(t, p, "the last blocks of the previous binary", func() bool { return s.audit.height >= height-10 })
	for i := range s.validators {
		require.Contains(t, s.pod(t, i).Spec.Containers[0].Env, corev1.EnvVar{Name: "DEMO_CHAIN_HALT_HEIGHT", Value: fmt.Sprint(height)})
	}
	s.requireExit(t, p, fault.OK)
	require.Greater(t, s.height(t), height, "success was reported before the halt height")
	s.requireImage(t, image)
	require.False(t, hasSetting())
	s.awaitHealthy(t)
}

// The probe passes, but leaves a migration only 80 seconds.
func shortProbe(t *testing.T, s *scriptedSite) {
	s.assertCheck(t, "liveness probe", diag.Warning, "migrat")
}

func daemonNameWithoutCosmovisor(t *testing.T, s *scriptedSite) {
	s.planUpgrade(t, "v2", distantUpgrade)
	s.kubectl(t, "create", "job", "notice-plan", "--from=cronjob/reconcile")
	var c *metav1.Condition
	s.until(t, "a condition about the plan", func() bool {
		c = meta.FindStatusCondition(s.resource(t).Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
		return c != nil && strings.Contains(c.Message, "v2")
	})
	assert.Equal(t, metav1.ConditionTrue, c.Status, "%s has the reason %s", c.Type, c.Reason)
	s.cancelUpgrade(t)
}

func backupWithoutKeys(t *testing.T, s *scriptedSite) {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	code, out := s.within(t, answerLimit, "backup", "--to", filepath.Join(t.TempDir(), "backup.yaml"), "--recipient", identity.Recipient().String())
	assert.Equal(t, fault.OK, code)
	assertMentions(t, out, "no consensus key", validator(0), validator(1), validator(2), validator(3))
}

// The probe never passes, and first runs after the validator has signed the blocks of its proof.
func wrongProbe(t *testing.T, s *scriptedSite) {
	out := failLate(t, s, "livenessProbe.httpGet.path=/healthz", "livenessProbe.httpGet.port=rest", "livenessProbe.initialDelaySeconds=30", "livenessProbe.periodSeconds=2")
	assert.Contains(t, out, "liveness probe")
}

// No probe announces this failure, so only minReadySeconds makes the trial long enough.
func lateExit(t *testing.T, s *scriptedSite) {
	failLate(t, s, "env.LIFETIME=30", "minReadySeconds=40")
}

// failLate rolls a template with which a node signs and then stops, and returns the run's output.
func failLate(t *testing.T, s *scriptedSite, values ...string) string {
	t.Helper()
	previous, pods := revisionOf(s.pod(t, 0)), s.allowOneRestart(t)
	require.NotEqual(t, previous, s.helmUpgrade(t, values...))
	out := s.operate(t, fault.TimedOut, "roll")
	require.Len(t, s.replaced(t, pods), 1)
	for i := range s.validators {
		require.Equal(t, previous, revisionOf(s.pod(t, i)), "revision of %s", validator(i))
	}
	s.helmUpgrade(t)
	s.awaitHealthy(t)
	return out
}

// pruneConfigMap makes a valid change, for which Helm deletes a ConfigMap of the running pods. It returns that name.
func pruneConfigMap(t *testing.T, s *scriptedSite) string {
	t.Helper()
	name := regexp.MustCompile(`tuning-\w+`).FindString(s.kubectl(t, "get", "pod", validator(0), "-o", "jsonpath={.spec}"))
	s.kubectl(t, "annotate", "configmap", name, "rollcall.dev/break-glass=mistake")
	s.release.values = append(s.release.values, "tuning.GAS_LIMIT=200000000")
	s.helmUpgrade(t)
	require.Empty(t, s.kubectl(t, "get", "configmap", name, "--ignore-not-found"))
	s.assertCheck(t, "references", diag.Failed, name)
	return name
}

func prunedBeforeUpgrade(t *testing.T, s *scriptedSite) {
	name, image := s.nextUpgrade(t)
	pruned := pruneConfigMap(t, s)
	s.planUpgrade(t, name, distantUpgrade)
	s.requireRefused(t, []string{"upgrade", image}, pruned, "rollcall roll")
	s.operate(t, fault.OK, "roll")
	s.assertCheck(t, "references", diag.OK)
	s.upgrade(t, name, image, s.planHalt(t, name))
}

// A halted chain cannot be rolled, so the upgrade must deploy the pending template.
func prunedAtHalt(t *testing.T, s *scriptedSite) {
	name, image := s.nextUpgrade(t)
	pruned := pruneConfigMap(t, s)
	height := s.planHalt(t, name)
	s.until(t, "the upgrade height", func() bool { return s.audit.height >= height })
	s.onPoll = func() {
		for _, p := range s.listPods(t, validatorSelector) {
			for _, v := range p.Spec.Volumes {
				if v.ConfigMap != nil && imageOf(&p) == image {
					require.NotEqual(t, pruned, v.ConfigMap.Name, "the upgraded pod %s needs a deleted ConfigMap", p.Name)
				}
			}
		}
	}
	s.upgrade(t, name, image, height)
}

// The template has a checksum of the ConfigMap, so the run rolls back to a revision that reads the same value.
func invalidGasPrice(t *testing.T, s *scriptedSite) {
	invalidSetting(t, s, "settings.GAS=0.03", "invalid minimum gas prices")
}

// The template does not change, so the run has no revision to return to.
func invalidPruning(t *testing.T, s *scriptedSite) {
	invalidSetting(t, s, "settings.PRUNING=sometimes", "unknown pruning strategy sometimes")
}

func invalidSetting(t *testing.T, s *scriptedSite, value, nodeError string) {
	t.Helper()
	const ordinal = 2
	pods := s.podUIDs(t)
	s.helmUpgrade(t, value)
	out := s.operate(t, fault.TimedOut, "roll", validator(ordinal))
	assertMentions(t, out, nodeError, "restored ConfigMap node-settings", "was rolled back")
	s.awaitHealthy(t) // without the user's help
	require.NotContains(t, s.outputOf(t, fault.OK, "status"), "may run older settings")

	// The same edit reaches a node outside a roll.
	execute(t, "", "sh", "-c", regexp.MustCompile(`kubectl .*rollcall-rejected.* /dev/stdin`).FindString(out))
	require.Contains(t, s.kubectl(t, "get", "configmap", "node-settings", "-o", "jsonpath={.data}"), value[strings.Index(value, "=")+1:])
	s.helmUpgrade(t, value)
	s.kubectl(t, "delete", "pod", s.pod(t, ordinal).Name)
	s.until(t, "the crash", func() bool {
		pod := s.findPod(t, ordinal)
		return pod != nil && workload.IsCrashLooping(pod)
	})
	for _, view := range []string{"status", "doctor"} {
		p := s.submitAsTyped(t, view)
		s.exitCode(t, p)
		t.Log(p.output.String())
		lines := strings.SplitAfterN(p.output.String(), "\n", 6)
		assertMentions(t, strings.Join(lines[:min(5, len(lines))], ""), nodeError, "roll "+validator(ordinal))
		require.NotContains(t, p.output.String(), "roll "+validator(0), "advice to spread the setting")
	}

	s.helmUpgrade(t)
	s.operate(t, fault.OK, "roll", validator(ordinal), "--lock-wait=0s")
	s.awaitHealthy(t)
	s.requireOnlyRestarted(t, pods, ordinal)
}

func movedTag(t *testing.T, s *scriptedSite) {
	const ordinal = 3
	previous, pods := s.pod(t, ordinal).Status.ContainerStatuses[0].ImageID, s.podUIDs(t)
	require.Contains(t, previous, chainRepository+"@sha256:")
	pushImage(t, s.image, busyboxPath(t), withBusybox(t)) // under the daemon's name, busybox exits with an error

	out := s.operate(t, fault.TimedOut, "roll", validator(ordinal), "--ready-timeout=45s")
	assert.Contains(t, out, "has moved")
	assert.Regexp(t, `kubectl .*set image .*node=`+regexp.QuoteMeta(previous), out)
	s.assertCheck(t, "image digests", diag.Warning)

	s.setImage(t, previous)
	s.operate(t, fault.OK, "roll", validator(ordinal), "--lock-wait=0s")
	s.awaitHealthy(t)
	s.requireOnlyRestarted(t, pods, ordinal)
}
