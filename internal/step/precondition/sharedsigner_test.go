package precondition

import (
	"crypto/rand"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// The fake clientset stands for the API server's answers about Secrets.
func TestANodeOfASharedSignerMustNotGetTheKey(t *testing.T) {
	t.Parallel()
	private, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	public, err := keys.ParseConsensus(private[genesis.ConsensusEntry])
	require.NoError(t, err)
	client := fake.NewClientset(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "private"}, Data: private})
	failures := map[string]error{"hidden": apierrors.NewForbidden(corev1.Resource("secrets"), "hidden", errors.New("RBAC")), "slow": apierrors.NewTimeoutError("etcd", 1)}
	client.PrependReactor("get", "secrets", func(a clienttesting.Action) (bool, runtime.Object, error) {
		get, ok := a.(clienttesting.GetAction)
		require.True(t, ok)
		return failures[get.GetName()] != nil, nil, failures[get.GetName()]
	})
	pod := func(argument, secret string) *corev1.Pod {
		return &corev1.Pod{Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Args: []string{argument}}},
			Volumes:    []corev1.Volume{{VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret}}}},
		}}
	}
	const remote = "--priv_validator_laddr=tcp://0.0.0.0:26659"
	for name, c := range map[string]struct {
		running, next *corev1.Pod
		refused       bool
		code          fault.Code
	}{
		"the signer's address stays":      {running: pod(remote, "other"), next: pod(remote, "hidden")},
		"nothing visible changes":         {running: pod("start", "hidden"), next: pod("start", "hidden")},
		"the signer's address is removed": {running: pod(remote, "other"), next: pod("start", "other"), refused: true},
		"the key is mounted":              {running: pod(remote, "other"), next: pod(remote, "private"), refused: true},
		"an unreadable Secret is added":   {running: pod("start", "other"), next: pod("start", "hidden"), refused: true},
		"the API server does not respond": {running: pod(remote, "slow"), next: pod(remote, "slow"), code: fault.Transient},
	} {
		why, err := localSigningRisk(t.Context(), &kube.Clients{Kube: client}, c.running, c.next, keys.Address(public))
		require.Equal(t, c.code, fault.CodeOf(err), name)
		require.Equal(t, c.refused, why != "", name)
	}
}
