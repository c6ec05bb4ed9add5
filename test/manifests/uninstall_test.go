package manifests

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// uninstall is the selector with which docs/guides/upgrade-rollcall.md removes Rollcall and keeps the validators.
var uninstall = labels.SelectorFromSet(labels.Set{"app.kubernetes.io/name": "rollcall"})

func requireSelected(t *testing.T, want bool, manifest []byte) {
	t.Helper()
	objects := kubetest.Decode(t, manifest)
	require.NotEmpty(t, objects)
	for _, o := range objects {
		ofNetwork := strings.HasPrefix(o.GetName(), "rollcall-network-") // it stays with the network
		require.Equal(t, want && !ofNetwork, uninstall.Matches(labels.Set(o.GetLabels())), "%s %s", o.GetKind(), o.GetName())
	}
}

func TestTheUninstallSelectorMatchesAllOfRollcallAndNothingOfTheChain(t *testing.T) {
	t.Parallel()
	requireSelected(t, true, []byte(kustomize(t, `namespace: net
resources: [../base]
components:
  - ../components/backup
  - ../components/cronjob
  - ../components/watcher
  - ../components/own-workloads
  - ../components/resync-job
  - ../components/monitoring
  - ../components/user-roles
  - ../components/prometheus-operator
`)))
	requireSelected(t, false, []byte(kustomize(t, "namespace: net\ncomponents: [../components/demo, ../components/demo-genesis]\n")))

	p, err := profile.Find("demo-chain")
	require.NoError(t, err)
	o := devnet.Options{Profile: p, Name: "net", ChainID: "net-1", Image: "chain", RollcallImage: "rollcall", Validators: 4, Accounts: 4}
	own, err := o.RollcallManifest(true)
	require.NoError(t, err)
	requireSelected(t, true, own)
	chain, err := o.ObjectsOfKinds("ConfigMap", "ServiceAccount", "Role", "RoleBinding")
	require.NoError(t, err)
	requireSelected(t, false, chain)
}
