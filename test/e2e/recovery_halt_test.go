//go:build e2e

package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// recoveryDefect gives all nodes an image with a defect of the demo chain, and returns when the chain
// has reached it. The chain stands still while the image is built, so that it cannot pass that height.
func recoveryDefect(t *testing.T, n *network, setting string) (height int64) {
	t.Helper()
	n.audit.haltExpected = true
	n.kubectl(t, "scale", "statefulset/validator", "--replicas=0")
	n.until(t, "the end of all pods", func() bool { return len(n.listPods(t, validatorSelector)) == 0 })
	height = n.audit.height + 15
	image := loadImage(t, n.namespace, binary(t, "demo-chain"), "--env", fmt.Sprint(setting, height))
	n.setImage(t, image)
	n.kubectl(t, "scale", "statefulset/validator", "--replicas="+strconv.Itoa(n.validators))
	n.until(t, "the height of the defect", func() bool { return n.audit.height >= height })
	n.requireImage(t, image)
	return height
}

// recoveryOutput repeats a command of the plugin until its output has a text, and returns that output.
func recoveryOutput(t *testing.T, n *network, text string, args ...string) (output string) {
	t.Helper()
	defer func() { t.Logf("kubectl rollcall %s\n%s", strings.Join(args, " "), output) }()
	n.until(t, fmt.Sprintf("%q from %s", text, args[0]), func() bool {
		output, _ = tryExecute(t, "", "kubectl-rollcall", append([]string{"-n", n.namespace}, args...)...) // a finding sets the exit code
		return strings.Contains(output, text)
	})
	return output
}

// recoveryRefused runs a command that must fail with a text, and replace no pod.
func recoveryRefused(t *testing.T, n *network, text string, args ...string) {
	t.Helper()
	before := n.podUIDs(t)
	p := n.submit(t, append(args, "--without-argo")...)
	require.NotEqual(t, fault.OK, n.exitCode(t, p))
	require.Contains(t, p.output.String(), text)
	require.Equal(t, before, n.podUIDs(t))
}

func recoveryPending(t *testing.T, n *network) (pending int) {
	t.Helper()
	for _, e := range n.resource(t).Status.Roster {
		if e.Transition != nil {
			pending++
		}
	}
	return pending
}

func recoverPanickingBinary(t *testing.T, n *network) {
	recoveryRefused(t, n, "the chain is not halted", "recover", "--yes")
	height := recoveryDefect(t, n, "DEMO_CHAIN_PANIC=")

	require.Contains(t, recoveryOutput(t, n, "the chain binary fails", "status"), "recover --image IMAGE")

	n.rollcall(t, "recover", "--image", n.image, "--without-argo", "--yes")
	require.Greater(t, n.height(t), height, "success was reported without a new block")
	n.requireImage(t, n.image)
	require.Zero(t, recoveryPending(t, n))
	require.Equal(t, n.image, imageOf(n.deletePod(t, 1)), "image of a pod that restarts after the recovery")
	n.awaitHealthy(t)
}

// A user has already restarted the pods, so every node panics in the replay and none responds.
func killedRecover(t *testing.T, n *network) {
	height := recoveryDefect(t, n, "DEMO_CHAIN_PANIC=")
	n.kubectl(t, "delete", "pods", "-l", validatorSelector)
	for i := range n.validators {
		n.awaitPod(t, i, "to fail in the replay", func(p *corev1.Pod) bool { return lastExit(p, "node") != nil })
	}
	recoveryOutput(t, n, "BinaryFails", "doctor")

	p := n.submit(t, "recover", "--image", n.image, "--yes")
	n.during(t, p, "the transitions", func() bool { return recoveryPending(t, n) > 0 })
	n.killRun(t)
	require.Equal(t, n.validators, recoveryPending(t, n))

	n.reconcileUntil(t, "the end of the recovery", func() bool { return recoveryPending(t, n) == 0 })
	require.Greater(t, n.height(t), height)
	n.requireImage(t, n.image)
	n.awaitHealthy(t)
}

// The StatefulSet is deleted, and created again from a manifest without replicas.
func recreatedStatefulSet(t *testing.T, n *network) {
	n.audit.haltExpected = true
	set := n.statefulSet(t)
	n.kubectl(t, "delete", "statefulset/validator", "--cascade=foreground")
	set.Spec.Replicas = nil
	n.reconcileUntil(t, "the guard to learn that the pods are gone", func() bool {
		_, err := n.kube.AppsV1().StatefulSets(n.namespace).Create(t.Context(),
			&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: set.Name, Labels: set.Labels}, Spec: set.Spec}, metav1.CreateOptions{})
		require.True(t, err == nil || kube.IsGuardDenial(err), "%v", err)
		return err == nil
	})
	n.pod(t, 0)
	recoveryOutput(t, n, "TooLittlePower", "doctor")

	n.rollcall(t, "scale", strconv.Itoa(n.validators), "--without-argo")
	require.Len(t, n.podUIDs(t), n.validators)
	n.awaitHealthy(t)
}

// With three validators, one node with another app hash halts the chain.
func diagnoseAppHashSplit(t *testing.T, n *network) {
	height := recoveryDefect(t, n, "DEMO_CHAIN_DIVERGE="+validator(2)+":")

	output := recoveryOutput(t, n, "AppHashMismatch", "doctor")
	require.Contains(t, output, "the app hash differs on validator-2 ")
	require.Regexp(t, fmt.Sprintf(`validator-0, validator-1 \(power \d+ of \d+\): height %d,`, height), output)
	recoveryRefused(t, n, "kubectl rollcall recover", "roll", validator(0))
}

func missedUpgrade(t *testing.T, n *network) {
	name, image := n.nextUpgrade(t)
	height := n.planUpgrade(t, name, 25)
	n.audit.plannedHalts = append(n.audit.plannedHalts, height)
	n.until(t, "the upgrade height", func() bool { return n.audit.height >= height })

	require.Contains(t, recoveryOutput(t, n, "MissedUpgrade", "doctor"), fmt.Sprintf("upgrade %q", name))
	recoveryRefused(t, n, "kubectl rollcall upgrade IMAGE", "recover", "--yes")
	n.rollcall(t, "upgrade", image, "--without-argo")
	n.requireUpgraded(t, name, image, height)
	n.awaitHealthy(t)
}

func upgradeAtHaltHeight(t *testing.T, n *network) {
	image := loadImage(t, "hard-fork", binary(t, "demo-chain"), "--env", "RELEASE=2")
	recoveryRefused(t, n, "too near", "upgrade", image, "--halt-height", fmt.Sprint(n.height(t)+45))
	require.Empty(t, n.resource(t).Spec.Upgrades)

	height := n.height(t) + 160
	n.audit.plannedHalts = append(n.audit.plannedHalts, height)
	p := n.submit(t, "upgrade", image, "--halt-height", fmt.Sprint(height), "--without-argo")
	n.during(t, p, "the last blocks of the previous binary", func() bool { return n.audit.height >= height-10 })
	for i := range n.validators {
		pod := n.pod(t, i)
		require.Equal(t, height, workload.HaltHeight(workload.NodeContainer(pod)), "halt height of %s", pod.Name)
	}

	n.requireExit(t, p, fault.OK)
	require.Greater(t, n.height(t), height, "success was reported before the halt height")
	n.requireImage(t, image)
	require.True(t, n.resource(t).Status.Upgrades[0].Applied)
	require.Zero(t, workload.HaltHeight(workload.NodeContainer(n.deletePod(t, 1))), "halt height of a pod that restarts after the upgrade")
	n.awaitHealthy(t)
}
