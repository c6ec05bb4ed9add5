//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// ordinaryCommands installs and adopts examples/sentries with no option, and then runs the commands that could halt its chain.
// The audit fails it if a validator is jailed.
func ordinaryCommands(t *testing.T, u *tutorial) {
	const upgrade = "helm upgrade chain examples/sentries/chart --reuse-values"
	u.useHelm(t, "helm4")
	u.shell(t, fault.OK, "CANDIDATE=validator-4 examples/sentries/prepare.sh "+u.namespace+"; kubectl config set-context --current --namespace "+u.namespace)
	u.shell(t, fault.OK, "helm install chain examples/sentries/chart -f out/"+u.namespace+"/values.yaml --set initialValidators=4 --wait --timeout 10m")
	u.until(t, "the first blocks", func() bool { return u.audit.height > 3 })
	u.shell(t, fault.OK, "helm install rollcall manifests/chart --skip-crds --set image.repository=local.test/rollcall --wait")
	u.shell(t, fault.OK, "kubectl rollcall adopt --yes")
	u.shell(t, fault.OK, "kubectl wait vnet/my-chain --for=jsonpath={.status.signing}=4 --timeout=5m")
	from, installed := u.height(t), u.uids(t)

	t.Run("a changed template is staged", func(t *testing.T) {
		u.shell(t, fault.OK, upgrade+" --set pruning=none")
		u.useHelm(t, "helm3")
		u.shell(t, fault.OK, upgrade+"; helm rollback chain 1")
		u.useHelm(t, "helm4")
		u.shell(t, fault.OK, "kubectl set image statefulset/validator node=local.test/my-chain:v2")
		u.until(t, "status to show the staged template", func() bool {
			return regexp.MustCompile(`pod template[^\n]*(\n[^\n]*)?rollcall roll`).MatchString(u.shell(t, fault.OK, "kubectl rollcall status"))
		})
		u.shell(t, fault.OK, "kubectl set image statefulset/validator node=local.test/my-chain:v1; kubectl rollout restart statefulset/validator")
		u.awaitNewBlocks(t, 3)
		require.Equal(t, installed, u.uids(t))
	})

	t.Run("stopping validators is denied", func(t *testing.T) {
		require.Contains(t, u.denial(t, "kubectl scale statefulset/validator --replicas=2"), "would stop the bonded validator validator-3; put replicas: 4 into")
		require.Contains(t, u.denial(t, `kubectl patch statefulset/validator -p '{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}'`), "rollcall -n "+u.namespace)
		require.Contains(t, u.denial(t, "kubectl delete statefulset validator"), "--cascade=orphan")
		require.Equal(t, installed, u.uids(t))
	})

	t.Run("the StatefulSet is recreated as advised", func(t *testing.T) {
		running := u.uids(t)
		u.shell(t, fault.OK, "kubectl delete statefulset validator --cascade=orphan")
		u.shell(t, fault.OK, upgrade+" --set updateStrategy.rollingUpdate.partition=1000")
		u.awaitNewBlocks(t, 5)
		require.Equal(t, running, u.uids(t))
	})

	u.shell(t, fault.OK, "kubectl rollcall roll")
	rolled := u.height(t)

	t.Run("an older count is denied, and the advice works", func(t *testing.T) {
		u.shell(t, fault.OK, "kubectl rollcall adopt --yes --spare validator-4 --operator-key validator-4=out/"+u.namespace+"/validator-4.mnemonic")
		u.shell(t, fault.OK, "kubectl rollcall scale 5")
		five := u.uids(t)
		u.useHelm(t, "helm3")
		older := upgrade + ` --post-renderer sed --post-renderer-args 's/replicas: 5/replicas: 4/'` // a chart with a fixed count
		denial := u.denial(t, older)
		require.Equal(t, five, u.uids(t))
		u.shell(t, fault.OK, regexp.MustCompile(`first run: ([^;]+);`).FindStringSubmatch(denial)[1])
		u.shell(t, fault.OK, older)
	})

	t.Run("two drains take turns", func(t *testing.T) {
		u.awaitHealthy(t)
		nodes := u.nodesWithOneValidator(t)
		require.GreaterOrEqual(t, len(nodes), 2, "Kubernetes nodes with one validator")
		drainTogether(t, u.network, nodes[0], nodes[1], "rollcall-my-chain-validators")
		u.awaitHealthy(t)
	})

	u.shell(t, fault.OK, "kubectl wait vnet/my-chain --for=condition=Drifted=False --timeout=3m; kubectl rollcall doctor")
	blocks, err := u.chain().Blocks(t.Context(), from, u.height(t))
	require.NoError(t, err)
	ofRoll, ofAll := longestPause(blocks[:rolled-from]), longestPause(blocks)
	t.Logf("the longest gap between blocks is %s; until the end of the roll, %s", ofAll, ofRoll)
	require.Less(t, ofAll, ofRoll+10*time.Second, "a gap far above those of a roll")
}

// useHelm puts a version of Helm first on the PATH.
func (u *tutorial) useHelm(t *testing.T, version string) {
	t.Helper()
	u.env = append(u.env, "PATH="+filepath.Dir(strings.TrimSpace(execute(t, "", "../tool.sh", version)))+":"+os.Getenv("PATH"))
}

func (u *tutorial) startScript(t *testing.T, script string) *invocation {
	t.Helper()
	t.Logf("height %d: %s", u.audit.height, script)
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir, cmd.Env = u.workDir, u.env
	return background(t, cmd)
}

func (u *tutorial) shell(t *testing.T, want fault.Code, script string) string {
	t.Helper()
	p := u.startScript(t, script)
	u.requireExit(t, p, want)
	return p.output.String()
}

// denial returns the output of a command that the guard must deny.
func (u *tutorial) denial(t *testing.T, script string) string {
	t.Helper()
	output := u.shell(t, 1, script)
	require.Contains(t, output, "guard.rollcall.dev")
	t.Log(output)
	return output
}

// nodesWithOneValidator returns the Kubernetes nodes whose drain can end although the volumes are local. They have no
// sentry, because two drains could otherwise each take the turn of one role, and wait for the other's.
func (u *tutorial) nodesWithOneValidator(t *testing.T) []string {
	t.Helper()
	roles := map[string][]string{}
	for _, pod := range u.listPods(t, "app.kubernetes.io/instance=chain") {
		roles[pod.Spec.NodeName] = append(roles[pod.Spec.NodeName], pod.Labels["app.kubernetes.io/component"])
	}
	return slices.DeleteFunc(workers(t), func(node string) bool { return !slices.Equal(roles[node], []string{"validator"}) })
}
