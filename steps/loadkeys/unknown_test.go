package loadkeys

import (
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

func TestTheSecretOfAMovedKeyMayBeMissingButNotUnknown(t *testing.T) {
	t.Parallel()
	s, client := rollOf(registry{}, v1alpha1.RosterEntry{Ordinal: 0, Address: "A", State: "Elsewhere", RemoteSigner: true}), fake.NewClientset()
	s.Clients, s.Network.Spec.Keys.Secret = &kube.Clients{Kube: client, Namespace: "ns"}, "{pod}-keys"
	_, err := findSuccessors(t.Context(), s)
	require.NoError(t, err)

	client.PrependReactor("get", "secrets", func(k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewServiceUnavailable("etcd has no leader")
	})
	_, err = findSuccessors(t.Context(), s)
	require.Equal(t, fault.Transient, fault.CodeOf(err))
}
