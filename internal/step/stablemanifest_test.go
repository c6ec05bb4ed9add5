package step_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestAnOutageDuringTheWaitForAStableCountIsAnError(t *testing.T) {
	t.Parallel()
	const flux = "kustomize-controller"
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Validators = 5
	n.Status.Manifests = []v1alpha1.ManifestNumbers{{By: flux, Validators: 4}}
	n.ManagedFields = []metav1.ManagedFieldsEntry{{
		Manager: flux, Operation: metav1.ManagedFieldsOperationApply, FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:validators":{}}}`),
	}}
	require.NotEmpty(t, network.PendingManifestChange(n))

	inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
		s.Network, s.Store = n, network.Open(kube.NewFailingClients(errors.New("connection refused"), "chain"), "demo")

		latest, err := s.WaitForStableCount(t.Context())

		require.ErrorContains(t, err, "connection refused")
		require.Equal(t, fault.Transient, fault.CodeOf(err))
		require.NotNil(t, latest)
	})
}
