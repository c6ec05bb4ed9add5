//go:build e2e

package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The network is upgraded while its nodes offer no snapshots. With rollcall-node's own defaults it
// then gains a validator and replaces another.
func growthAfterUpgrade(t *testing.T, n *network) {
	disabled := n.appSettings
	name, image := n.nextUpgrade(t)
	height := n.planUpgrade(t, name, leadBlocks)
	n.audit.plannedHalts = append(n.audit.plannedHalts, height)
	n.rollcall(t, "upgrade", image, "--without-argo")

	refused := n.submit(t, "scale", "5", "--without-argo")
	n.requireExit(t, refused, fault.Refused)
	require.Contains(t, refused.output.String(), "no node offers state sync snapshots")
	require.Nil(t, n.findPod(t, 4))

	app := n.kubectl(t, "get", "configmap", "chain-settings", "-o", `jsonpath={.data.app\.toml}`)
	patch, err := json.Marshal(map[string]map[string]string{"data": {"app.toml": strings.Replace(app, disabled, "", 1)}})
	require.NoError(t, err)
	n.kubectl(t, "patch", "configmap", "chain-settings", "--type=merge", "-p", string(patch))
	n.rollcall(t, "roll", validator(0), "--without-argo")

	n.rollcall(t, "scale", "5", "--without-argo")
	replaced := n.rosterEntry(t, 1).Address
	n.rollcall(t, "replace", validator(1), "--without-argo", "--yes")
	set := n.validatorSet(t)
	require.Len(t, set, 5)
	require.NotContains(t, set, replaced)
	for _, ordinal := range []int{4, 5} {
		require.Contains(t, set, n.rosterEntry(t, ordinal).Address)
		require.Greater(t, recoveryEarliest(t, n, ordinal), height, "the first block of %s", validator(ordinal))
	}
	n.requireImage(t, image)
	n.awaitHealthy(t)
}

// A value that only the chain binary can judge is corrected after the first apply.
func invalidGenesis(t *testing.T, n *network) {
	apply := func(unbondingTime string) {
		objects := n.manifest(t)
		for _, o := range objects {
			if o.GetKind() == "ConfigMap" && o.GetName() == "chain-settings" {
				require.NoError(t, unstructured.SetNestedField(o.Object, "staking: {params: {unbonding_time: "+unbondingTime+"}}", "data", "genesis.yaml"))
			}
		}
		n.apply(t, objects)
	}
	apply("21d")
	n.until(t, "doctor to name the value", func() bool {
		out, _ := tryExecute(t, "", "kubectl-rollcall", "-n", n.namespace, "doctor") // it fails until the chain runs
		return strings.Contains(strings.Join(strings.Fields(out), " "), `unknown unit "d" in duration "21d"`)
	})
	require.Empty(t, n.kubectl(t, "get", "configmap", "chain-genesis", "--ignore-not-found"))

	apply("1814400s")
	n.awaitHealthy(t)
}
