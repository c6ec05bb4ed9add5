//go:build e2e

package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// maintainRelease runs the tutorial's deploy job and the procedures of docs/guides/helm.md on a release that was adopted with no option.
// The audit fails it if a validator is jailed or the chain halts.
func maintainRelease(helm string) func(*testing.T, *tutorial) {
	return func(t *testing.T, u *tutorial) {
		i := slices.IndexFunc(u.blocks, func(block []string) bool { return strings.Contains(block[1], "kubectl rollcall verify") })
		deployJob := func(change string) string { return strings.Replace(u.blocks[i][1], "pruning=nothing", change, 1) }
		procedures := regexp.MustCompile("```sh\n([^`]*)```").FindAllStringSubmatch(readFile(t, "../../docs/guides/helm.md"), -1)
		require.Len(t, procedures, 4)
		grow, goBack, recovery, end := procedures[0][1], procedures[1][1], procedures[2][1], procedures[3][1]

		u.useHelm(t, helm)
		u.shell(t, fault.OK, "CANDIDATE=validator-4 examples/sentries/prepare.sh "+u.namespace+"; kubectl config set-context --current --namespace "+u.namespace)
		u.shell(t, fault.OK, "helm install chain examples/sentries/chart -f out/"+u.namespace+"/values.yaml --set initialValidators=4 --wait --timeout 10m")
		u.until(t, "the first blocks", func() bool { return u.audit.height > 3 })
		u.shell(t, fault.OK, "helm install rollcall manifests/chart --skip-crds --set image.repository=local.test/rollcall --wait")
		u.shell(t, fault.OK, "kubectl rollcall adopt --yes --spare validator-4 --operator-key validator-4=out/"+u.namespace+"/validator-4.mnemonic")
		u.shell(t, fault.OK, "kubectl wait vnet/my-chain --for=jsonpath={.status.signing}=4 --timeout=5m")
		step := func(name string, run func(*testing.T)) {
			require.True(t, t.Run(name, run), "the later steps need the release")
		}
		keepsPods := func(t *testing.T, script string) string {
			t.Helper()
			pods := u.uids(t)
			output := u.shell(t, fault.OK, script)
			u.awaitNewBlocks(t, 3)
			require.Equal(t, pods, u.uids(t), "pods after:\n%s", script)
			return output
		}

		step("an unrelated deploy restarts nothing", func(t *testing.T) {
			output := keepsPods(t, deployJob("unrelated=true"))
			t.Log(output)
			require.NotContains(t, output, "is staged")
		})
		step("a bad image fails the deploy job", func(t *testing.T) {
			withoutShell := "local.test/my-chain:" + u.namespace
			execute(t, "", "cluster", clusterArgs("load", buildImage(t, withoutShell, binary(t, "demo-chain")))...)
			output := u.shell(t, fault.TimedOut, deployJob("image.tag="+u.namespace))
			t.Log(output)
			require.Regexp(t, `(?s)StatefulSet validator is staged.*validator-0 did not sign with the new pod template and was rolled back`, output)
			u.awaitHealthy(t)
			u.requireNodes(t, "v1", "default")
		})
		step("a ConfigMap with a hashed name is pruned after the roll", func(t *testing.T) { u.pruneHashedName(t, helm) })
		step("scale up", func(t *testing.T) {
			u.shell(t, fault.OK, "kubectl rollcall scale 5")
			require.Len(t, u.validatorSet(t), 5)
		})
		const stored = "kubectl get pvc,secret -l owner!=helm -o jsonpath='{range .items[*]}{.metadata.name} {.metadata.uid} {.metadata.deletionTimestamp}{\"\\n\"}{end}'"
		keysAndClaims := u.shell(t, fault.OK, stored)

		step("grow the volumes", func(t *testing.T) {
			// The embedded cluster's volumes are directories, so only the claims' requests grow.
			u.shell(t, fault.OK, `kubectl patch storageclass standard -p '{"allowVolumeExpansion":true}'`)
			withoutReplicas := strings.Replace(grow, `initialValidators="$replicas",`, "", 1)
			require.Contains(t, u.denial(t, withoutReplicas), "give it replicas: 5")
			_, upgrade, _ := strings.Cut(grow, "--cascade=orphan")
			keepsPods(t, "replicas=5"+upgrade)
			keepsPods(t, grow)
			require.Equal(t, strings.Repeat("2Gi ", 8)+"2Gi", u.shell(t, fault.OK,
				"kubectl get pvc,statefulset -o jsonpath='{range .items[*]}{.spec.resources.requests.storage}{.spec.volumeClaimTemplates[0].spec.resources.requests.storage} {end}' | xargs printf '%s ' | head -c -1"))
		})
		step("go back to the first release", func(t *testing.T) {
			u.shell(t, fault.OK, goBack)
			for _, pod := range u.listPods(t, tutorialPods) {
				require.Contains(t, pod.Spec.Containers[0].Args, "default", pod.Name)
			}
			require.Len(t, u.validatorSet(t), 5)
		})
		step("recover from a denied uninstall", func(t *testing.T) {
			require.Contains(t, keepsPods(t, "helm uninstall chain || true"), "Error: failed to delete release: chain")
			u.shell(t, fault.OK, "kubectl rollcall roll validator-4")
			keepsPods(t, recovery)
			require.Contains(t, u.shell(t, fault.OK, "helm status chain"), "STATUS: deployed")
		})
		require.Equal(t, keysAndClaims, u.shell(t, fault.OK, stored))
		u.awaitHealthy(t)

		u.audit.haltExpected = true
		u.shell(t, fault.OK, end)
		u.until(t, "the end of the pods", func() bool { return len(u.listPods(t, tutorialPods)) == 0 })
	}
}

// pruneHashedName deploys a copy of the chart whose start script has another name, and the setting pruning=nothing.
func (u *tutorial) pruneHashedName(t *testing.T, helm string) {
	t.Helper()
	chart := t.TempDir()
	u.shell(t, fault.OK, "cp -r examples/sentries/chart/. "+chart+"; cd "+chart+`/templates
		sed -i 's/name: start$/name: start-2\n  annotations: {helm.sh\/resource-policy: keep}/' start.yaml
		sed -i 's/configMap: {name: start}/configMap: {name: start-2}/' nodes.yaml`)
	upgrade := "helm upgrade chain " + chart + " --reuse-values --set image.tag=v1,pruning=nothing"
	prune := "kubectl delete configmap start"
	if helm == "helm3" {
		u.shell(t, fault.OK, upgrade)
	} else {
		prune = upgrade
	}
	require.Contains(t, u.denial(t, prune), "roll --outdated; then repeat the command")
	u.shell(t, fault.OK, "kubectl rollcall roll --outdated")
	u.requireNodes(t, "v1", "nothing")
	u.shell(t, fault.OK, prune)
	require.NotContains(t, u.shell(t, fault.OK, "kubectl get configmap -o name"), "configmap/start\n")
}
