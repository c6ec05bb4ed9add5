package rbac

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAnInspectionGrantNamesThePodsThatRollcallCannotEdit(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload = v1alpha1.WorkloadSpec{Names: []string{"a"}, Nodes: []v1alpha1.NodeSpec{{Name: "a", Pod: "node-a"}}}
	rules := InspectionGrant(n, roster.LayoutOf(n)).Role.Rules
	require.Len(t, rules, 1)
	require.Equal(t, []string{"node-a"}, rules[0].ResourceNames)
}

// The commands continue without the inspection's Role if its error is Forbidden, as for an administrator of the namespace.
func TestADeniedGrantKeepsTheErrorOfTheAPIServer(t *testing.T) {
	t.Parallel()
	client := fake.NewSimpleClientset()
	client.PrependReactor("patch", "roles", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(rbacv1.Resource("roles"), "", errors.New("attempting to grant RBAC permissions not currently held"))
	})
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	require.True(t, apierrors.IsForbidden(InspectionGrant(n, roster.LayoutOf(n)).Apply(t.Context(), &kube.Clients{Kube: client}, false)))
}
