//go:build integration

package keycopy_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/keycopy"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// write is a server-side apply, or else a creation or a merge patch.
type write struct {
	manager, metadata, body string
	apply                   bool
}

func (w write) send(t *testing.T, s kubetest.Site, first bool) *corev1.Secret {
	t.Helper()
	secrets, secret := s.Admin().CoreV1().Secrets(s.NS), &corev1.Secret{}
	text := fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"keys"%s},%s}`, w.metadata, cmp.Or(w.body, `"type":"Opaque"`))
	require.NoError(t, json.Unmarshal(text, secret))
	var err error
	switch {
	case w.apply:
		secret, err = secrets.Patch(t.Context(), "keys", types.ApplyPatchType, text, metav1.PatchOptions{FieldManager: w.manager})
	case first:
		secret, err = secrets.Create(t.Context(), secret, metav1.CreateOptions{FieldManager: w.manager})
	default:
		secret, err = secrets.Patch(t.Context(), "keys", types.MergePatchType, text, metav1.PatchOptions{FieldManager: w.manager})
	}
	require.NoError(t, err)
	return secret
}

func TestWhichEditAToolWouldUndo(t *testing.T) {
	t.Parallel()
	const (
		private = `"data":{"private":"YQ==","node":"YQ=="}`
		public  = `"data":{"public":"YQ==","node":"YQ=="}`
		swap    = `"data":{"private":null,"public":"YQ=="}`
	)
	apply := func(manager, body string) write { return write{manager: manager, body: body, apply: true} }
	annotated := func(manager, key, value, body string) write {
		return write{manager: manager, metadata: fmt.Sprintf(`,"annotations":{%q:%q}`, key, value), body: body}
	}
	argo := func(body string) write {
		return annotated("argocd-controller", corev1.LastAppliedConfigAnnotation, "{"+body+"}", body)
	}
	confirm := func(name string) write { return annotated("kubectl-annotate", keycopy.RemovedAnnotation, name, "") }
	manual, flux, helm := write{manager: "kubectl-patch", body: swap}, apply("kustomize-controller", private), annotated("helm", "meta.helm.sh/release-name", "node", private)
	sealed := write{manager: "controller", body: private,
		metadata: `,"ownerReferences":[{"apiVersion":"bitnami.com/v1alpha1","kind":"SealedSecret","name":"keys","uid":"1","controller":true}]`}
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Keys = "validator", v1alpha1.KeysSpec{ConsensusEntry: "private", PublicEntry: "public"}
	for name, c := range map[string]struct {
		writes []write
		tool   string
	}{
		"no tool":                      {[]write{apply("kubectl", private), manual}, ""},
		"Flux":                         {[]write{flux, manual}, "Flux"},
		"Flux, with another key":       {[]write{flux, {manager: "kubectl-edit", body: `"data":{"private":"Yg=="}`}}, "Flux"},
		"Flux, then the commit":        {[]write{flux, manual, apply("kustomize-controller", public)}, ""},
		"Helm":                         {[]write{helm, manual}, "Helm"},
		"Helm, by an upgrade":          {[]write{helm, {manager: "helm", body: swap}}, ""},
		"Helm, confirmed":              {[]write{helm, manual, confirm("validator-0")}, ""},
		"another validator's":          {[]write{helm, manual, confirm("validator-1")}, "Helm"},
		"stringData with both keys":    {[]write{apply("helm", `"stringData":{"private":"a","public":"a"}`), manual}, "Helm"},
		"stringData, and what it left": {[]write{apply("helm", `"stringData":{"private":"a"}`), apply("helm", `"stringData":{"public":"a"}`), manual}, ""},
		"Argo CD":                      {[]write{argo(private), manual}, "Argo CD"},
		"Argo CD, then the commit":     {[]write{argo(private), manual, argo(public)}, ""},
		"an operator":                  {[]write{sealed, manual}, "SealedSecret keys"},
		"an operator, from its origin": {[]write{sealed, {manager: "controller", body: swap}}, ""},
		"an unknown tool":              {[]write{apply("deployer", private), manual}, "deployer"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site := kubetest.NewSite(t)
			var secret *corev1.Secret
			for i, w := range c.writes {
				secret = w.send(t, site, i == 0)
			}
			err := keycopy.CheckKeyRemovedAtOrigin(n, 0, secret)
			if c.tool == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.tool+" would restore")
			require.Equal(t, fault.Refused, fault.CodeOf(err))
		})
	}
}
