//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// leadBlocks is how far ahead an upgrade is planned. On a busy machine it leaves time for a Job
// to start and for a second vote. A workflow starts three pods, which can take longer.
const leadBlocks = 70

// nextUpgrade returns the name of the chain's next upgrade, and the image that has its handler.
func (n *network) nextUpgrade(t *testing.T) (name, image string) {
	t.Helper()
	name = fmt.Sprint("v", len(n.upgrades)+2)
	return name, n.imageWith(t, append(slices.Clone(n.upgrades), name)...)
}

// submitUpgrade starts "upgrade IMAGE", and waits until the run has accepted its plan.
func (n *network) submitUpgrade(t *testing.T, image string, flags ...string) *invocation {
	t.Helper()
	token := n.resource(t).Status.LastOperation.Token
	p := n.submit(t, append([]string{"upgrade", image}, flags...)...)
	n.during(t, p, "the plan of the upgrade", func() bool {
		o := n.resource(t).Status.LastOperation
		return o.Token > token && o.Plan != ""
	})
	return p
}

// passHeight waits until the chain has passed a height without a halt and without a pod restart.
func (n *network) passHeight(t *testing.T, height int64) {
	t.Helper()
	require.Less(t, n.height(t), height, "the scenario is too late for the height")
	before := n.podUIDs(t)
	n.until(t, fmt.Sprint("the blocks after height ", height), func() bool {
		require.Equal(t, before, n.podUIDs(t), "pods were replaced at height %d, where no upgrade is planned", n.audit.height)
		return n.audit.height > height+5
	})
}

// requireUpgraded checks that an upgrade is complete. It then updates the manifest, as its owner
// would, which must not conflict with the fields that Rollcall wrote.
func (n *network) requireUpgraded(t *testing.T, name, image string, height int64) {
	t.Helper()
	require.Greater(t, n.height(t), height, "success was reported before the upgrade height")
	n.requireImage(t, image)
	status := n.resource(t).Status.Upgrades
	require.NotEmpty(t, status, "status.upgrades")
	require.Equal(t, name, status[0].Name)
	require.Equal(t, height, status[0].Height)
	require.True(t, status[0].Applied)

	n.image = missingImage
	n.apply(t, n.desiredState(t), "--dry-run=server")
	n.image, n.upgrades = image, append(n.upgrades, name)
	n.apply(t, n.desiredState(t))
}

// A second vote cancels the upgrade while the run waits.
func cancelledUpgrade(t *testing.T, n *network) {
	name, image := n.nextUpgrade(t)
	height := n.planUpgrade(t, name, leadBlocks)
	before := n.podUIDs(t)
	p := n.submitUpgrade(t, image, "--without-argo")
	n.cancelUpgrade(t)

	n.passHeight(t, height)
	n.requireExit(t, p, fault.Config)
	n.reconcile(t)
	require.Equal(t, before, n.podUIDs(t))
	require.Equal(t, n.image, n.statefulSet(t).Spec.Template.Spec.Containers[0].Image, "image in the pod template")
}

// A second vote postpones the upgrade while the run waits.
func postponedUpgrade(t *testing.T, n *network) {
	name, image := n.nextUpgrade(t)
	first := n.planUpgrade(t, name, leadBlocks)
	p := n.submitUpgrade(t, image, "--without-argo")
	second := first + 20
	n.planUpgradeAt(t, name, second)
	n.audit.plannedHalts = append(n.audit.plannedHalts, second)

	n.passHeight(t, first)
	n.requireExit(t, p, fault.OK)
	n.requireUpgraded(t, name, image, second)
}

// A GitOps tool applies the old manifest while the run waits, and again when the run has changed
// the pod template.
func revertedImage(t *testing.T, n *network) {
	name, image := n.nextUpgrade(t)
	old := n.desiredState(t)
	height := n.planUpgrade(t, name, leadBlocks)
	n.audit.plannedHalts = append(n.audit.plannedHalts, height)
	p := n.submitUpgrade(t, image)
	n.apply(t, old, "--force-conflicts")
	n.until(t, "the new image in the pod template", func() bool {
		return p.exited() || n.statefulSet(t).Spec.Template.Spec.Containers[0].Image == image
	})
	n.apply(t, old, "--force-conflicts")

	n.requireExit(t, p, fault.OK)
	require.Greater(t, n.height(t), height, "success was reported before the upgrade height")
	require.Equal(t, image, imageOf(n.deletePod(t, 1)), "image of a pod that restarts after the upgrade")
	n.requireUpgraded(t, name, image, height)
}

// The manifest declares the upgrade in spec.upgrades, and no user starts a run.
func declaredUpgrade(t *testing.T, n *network) {
	name, image := n.nextUpgrade(t)
	n.patchResource(t, `{"spec": {"upgrades": null}}`)
	height := n.planUpgrade(t, name, leadBlocks)
	n.audit.plannedHalts = append(n.audit.plannedHalts, height)
	n.reconcile(t)
	require.Equal(t, metav1.ConditionTrue, n.condition(t, v1alpha1.ConditionUpgradeUnprepared), "UpgradeUnprepared without an entry")

	n.patchResource(t, fmt.Sprintf(`{"spec": {"upgrades": [{"name": %q, "image": %q}]}}`, name, image))
	n.reconcileUntil(t, "the upgrade", func() bool {
		return slices.ContainsFunc(n.resource(t).Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool { return u.Name == name && u.Applied })
	})
	n.requireUpgraded(t, name, image, height)
	n.reconcile(t)
	require.NotEqual(t, metav1.ConditionTrue, n.condition(t, v1alpha1.ConditionUpgradeUnprepared), "UpgradeUnprepared after the upgrade")
}

// A user deploys the new binary before the upgrade height, which halts the chain. The user then
// restores the old image in the pod template and runs roll.
func haltedChain(t *testing.T, n *network) {
	name, early := n.nextUpgrade(t)
	n.planUpgrade(t, name, 100_000)
	n.awaitHealthy(t)
	n.reconcile(t)
	require.Equal(t, metav1.ConditionTrue, n.condition(t, v1alpha1.ConditionReady), "Ready before the halt")

	n.audit.haltExpected = true
	n.kubectl(t, "patch", "statefulset/validator", "--type=merge", "-p", `{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}}}`)
	n.setImage(t, early)
	// Two nodes fail on a block. The other two start afterwards, and stay ready until the next block.
	n.kubectl(t, "delete", "pod", n.podName(0), n.podName(1))
	for i := range 2 {
		n.until(t, "the failure of "+n.podName(i), func() bool {
			log, _ := tryExecute(t, "", "kubectl", "-n", n.namespace, "logs", n.podName(i)) // empty until it starts
			return strings.Contains(log, "BINARY UPDATED BEFORE TRIGGER")
		})
	}
	n.kubectl(t, "delete", "pod", n.podName(2), n.podName(3))
	for i := range n.validators {
		require.Equal(t, early, imageOf(n.pod(t, i)))
	}
	n.apply(t, n.desiredState(t), "--force-conflicts")
	n.reconcileUntil(t, "Ready to be False", func() bool { return n.condition(t, v1alpha1.ConditionReady) == metav1.ConditionFalse })

	n.rollcall(t, "roll")
	n.requireImage(t, n.image)
	n.awaitHealthy(t)
	n.audit.haltExpected = false
	n.cancelUpgrade(t)
	n.reconcile(t)
	require.Equal(t, metav1.ConditionTrue, n.condition(t, v1alpha1.ConditionReady), "Ready after the recovery")
}
