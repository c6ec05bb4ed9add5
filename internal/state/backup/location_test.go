package backup

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

func TestAConfigMapHoldsTheLatestBackup(t *testing.T) {
	t.Parallel()
	c := &kube.Clients{Namespace: "net", Kube: fake.NewSimpleClientset(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "genesis", Namespace: "net"}})}
	const own, foreign Location = "configmap/demo", "configmap/genesis"
	_, err := own.Read(t.Context(), c)
	require.Equal(t, fault.Config, fault.CodeOf(err))
	for _, text := range []string{"one", "two"} {
		require.NoError(t, own.Write(t.Context(), c, []byte(text)))
		got, err := own.Read(t.Context(), c)
		require.NoError(t, err)
		require.Equal(t, text, string(got))
	}

	require.Equal(t, fault.Config, fault.CodeOf(foreign.Write(t.Context(), c, []byte("three"))))
	_, err = foreign.Read(t.Context(), c)
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "no entry backup.yaml")
}
