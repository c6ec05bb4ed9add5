package edit_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

func TestAnEditNamesGitForAnObjectOfFluxOrArgoCD(t *testing.T) {
	t.Parallel()
	helm := map[string]string{"meta.helm.sh/release-name": "chain"}
	for _, c := range []struct {
		tool   string
		object metav1.ObjectMeta
	}{
		{"", metav1.ObjectMeta{}},
		{"", metav1.ObjectMeta{Annotations: helm}},
		{"Flux", metav1.ObjectMeta{Annotations: helm, Labels: map[string]string{"helm.toolkit.fluxcd.io/name": "chain"}}},
		{"Flux", metav1.ObjectMeta{Labels: map[string]string{"kustomize.toolkit.fluxcd.io/name": "apps"}}},
		{"Argo CD", metav1.ObjectMeta{Annotations: map[string]string{"argocd.argoproj.io/tracking-id": "chain"}}},
		{"Argo CD", metav1.ObjectMeta{ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "argocd-controller"}}}},
	} {
		c.object.Namespace, c.object.Name = "ns", "demo"
		want := "kubectl -n ns edit vnet demo"
		if c.tool != "" {
			want = "change ValidatorNetwork demo in Git, because " + c.tool + " manages it (for a field that is not in Git: " + want + ")"
		}
		assert.Equal(t, want, edit.Network(&c.object).String())
	}
}
