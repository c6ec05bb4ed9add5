//go:build integration

package v1alpha1_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestEntriesOfSingleValidators(t *testing.T) {
	t.Parallel()
	a := api{kubetest.NewSite(t)}
	for name, c := range map[string]struct{ workload, refusal string }{
		"entries replace the name template": {`{names: [a], nodes: [{name: a, selector: app=a}]}`, ""},
		"a shared StatefulSet has entries":  {`{nodes: [{name: validator-0, secret: imported}]}`, ""},
		"names need workloads":              {`{names: [a]}`, "unless nodes specifies the workloads"},
		"a workload needs names":            {`{nodes: [{name: validator-0, selector: app=a}]}`, "require names"},
		"a validator has one workload":      {`{names: [a], nodes: [{name: a, selector: app=a, statefulSet: a}]}`, "statefulSet and selector are mutually exclusive"},
		"copies follow the templates":       {`{statefulSet: "{name}", template: a, names: [a], nodes: [{name: a}]}`, "nodes and template are mutually exclusive"},
		"a public key has 32 bytes":         {`{nodes: [{name: validator-0, publicKey: c2hvcnQ=}]}`, "publicKey in body should match"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var workload map[string]any
			require.NoError(t, yaml.Unmarshal([]byte(c.workload), &workload))
			_, err := a.networks().Create(t.Context(), network("demo", set("spec.workload", workload)), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.refusal)
		})
	}
}
