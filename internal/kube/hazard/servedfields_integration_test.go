//go:build integration

package hazard_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// fakeKustomizationCRD stands in for Flux's CRD, with the given fields of the spec.
const fakeKustomizationCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: kustomizations.kustomize.toolkit.fluxcd.io}
spec:
  group: kustomize.toolkit.fluxcd.io
  names: {kind: Kustomization, plural: kustomizations}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {%s}}}}}
`

func TestOnlyAServedFieldIsAdvised(t *testing.T) {
	cp := kubetest.Start(t)
	s := cp.NewSite(t)
	install := func(fields string) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "crd.yaml"), fmt.Appendf(nil, fakeKustomizationCRD, fields), 0o600))
		cp.ApplyCRDs(t, dir)
	}
	install("path: {type: string}")
	s.Create(t, kubetest.Decode(t, []byte("{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: nodes}, spec: {path: ./nodes}}"))[0])
	s.CreateStatefulSet(t, "val", 0, map[string]string{"app": "val"})
	set := s.StatefulSet(t, "val")
	set.Labels = map[string]string{"kustomize.toolkit.fluxcd.io/name": "nodes", "kustomize.toolkit.fluxcd.io/namespace": s.NS}
	clients := s.Clients(t, "doctor")
	requireAdvice := func(want string) {
		t.Helper()
		require.EventuallyWithT(t, func(c *assert.CollectT) { // the OpenAPI document follows a CRD with a delay
			found := diag.AtLeast(diag.Warning, hazard.Find(t.Context(), clients, []hazard.Node{hazard.NodeOf("val-0", set, nil)}))
			i := slices.IndexFunc(found, func(f diag.Finding) bool { return f.Check == diag.GitOpsSelfHeal })
			require.GreaterOrEqual(c, i, 0)
			require.Regexp(c, want, found[i].Advice.String())
		}, time.Minute, 200*time.Millisecond)
	}
	requireAdvice("^upgrade Flux to 2.9 or later, because its Kustomization has no field spec.ignore$")
	install("path: {type: string}, ignore: {type: array, items: {type: string}}")
	requireAdvice("^add to its spec: ignore: ")
}
