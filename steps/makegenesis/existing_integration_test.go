//go:build integration

package makegenesis_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func (p place) await(t *testing.T, what string, condition func(context.Context) bool) {
	t.Helper()
	require.Eventually(t, func() bool { return condition(t.Context()) }, time.Minute, 20*time.Millisecond, what)
}

func (p place) claimCount(ctx context.Context) int {
	claims, err := p.Admin().CoreV1().PersistentVolumeClaims(p.NS).List(ctx, metav1.ListOptions{})
	if err != nil {
		return -1
	}
	return len(claims.Items)
}

// start runs the step, and waits for the validators' claims.
func (p place) start(t *testing.T) *corev1.ConfigMap {
	t.Helper()
	_, err := p.run(t.Context(), nil)
	require.NoError(t, err)
	p.await(t, "the claims", func(ctx context.Context) bool { return p.claimCount(ctx) == 4 })
	stored, err := p.Admin().CoreV1().ConfigMaps(p.NS).Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.NoError(t, err)
	return stored
}

func (p place) loseGenesis(t *testing.T) {
	t.Helper()
	require.NoError(t, p.Admin().CoreV1().ConfigMaps(p.NS).Delete(t.Context(), "chain-genesis", metav1.DeleteOptions{}))
}

func (p place) loseSecrets(t *testing.T) {
	t.Helper()
	require.NoError(t, p.Admin().CoreV1().Secrets(p.NS).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
}

// stopAndDeleteClaims resets the chain as the guide does.
func (p place) stopAndDeleteClaims(t *testing.T) {
	t.Helper()
	stopped, err := p.Admin().AppsV1().StatefulSets(p.NS).Patch(t.Context(), "validator", types.MergePatchType, []byte(`{"spec":{"replicas":0}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	p.await(t, "the stop", func(context.Context) bool { return p.set(t).Status.ObservedGeneration >= stopped.Generation })
	require.NoError(t, p.Admin().CoreV1().PersistentVolumeClaims(p.NS).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
}

// recreateStatefulSet replaces the StatefulSet with that of the manifest, and keeps the claims.
func (p place) recreateStatefulSet(t *testing.T) {
	t.Helper()
	sets, set := p.Admin().AppsV1().StatefulSets(p.NS), p.set(t)
	require.NoError(t, sets.Delete(t.Context(), set.Name, metav1.DeleteOptions{}))
	deleted := time.Now()
	p.await(t, "a later timestamp", func(context.Context) bool { return time.Now().Unix() > deleted.Unix() })
	set.ObjectMeta, set.Spec.Replicas = metav1.ObjectMeta{Name: set.Name}, nil
	_, err := sets.Create(t.Context(), set, metav1.CreateOptions{})
	require.NoError(t, err)
}

func TestANetworkThatHasRunGetsNoSecondGenesis(t *testing.T) {
	t.Parallel()
	for want, lose := range map[string]func(*testing.T, place){
		"claim data-validator-0 may have its data": func(*testing.T, place) {},
		"may have its data":                        func(t *testing.T, p place) { t.Helper(); p.recreateStatefulSet(t) },
		"its status records height 978": func(t *testing.T, p place) {
			t.Helper()
			p.stopAndDeleteClaims(t)
			_, err := p.Objects(v1alpha1.NetworkResource).Patch(t.Context(), p.NS, types.MergePatchType, []byte(`{"status":{"height":978}}`), metav1.PatchOptions{}, "status")
			require.NoError(t, err)
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			p := newPlace(t)
			p.start(t)
			p.loseGenesis(t)
			p.loseSecrets(t)
			lose(t, p)
			_, err := p.run(t.Context(), nil)
			require.ErrorContains(t, err, want)
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.Empty(t, p.secrets(t), "new keys would block the restore")
			_, err = p.Admin().CoreV1().ConfigMaps(p.NS).Get(t.Context(), "chain-genesis", metav1.GetOptions{})
			require.True(t, apierrors.IsNotFound(err), "no genesis is created: %v", err)
		})
	}
}

func TestAJoinedNodeGetsNoOtherKey(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.KeysOnly = true
	before := p.start(t)
	p.loseGenesis(t)
	require.Equal(t, before.Data, p.start(t).Data, "the same keys give the same ConfigMap")

	p.loseGenesis(t)
	p.loseSecrets(t)
	_, err := p.run(t.Context(), nil)
	require.ErrorContains(t, err, "validator-0-keys is missing, and a new key would identify a different validator")
	require.Empty(t, p.secrets(t))
}

func TestTheGenesisOfAVolumeIsCompleted(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	before := p.start(t)
	p.loseGenesis(t)
	_, err := p.Admin().CoreV1().ConfigMaps(p.NS).Create(t.Context(), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "chain-genesis"}, Data: map[string]string{"genesis.json": before.Data["genesis.json"]},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	after := p.start(t)
	require.Equal(t, before.Data, after.Data)
	require.True(t, *after.Immutable)
}

func TestTheJobGivesUpItsAccessToTheKeys(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.Binding = "genesis"
	p.start(t)
	asJob := p.Clients(t, "test", func(c *rest.Config) { c.Impersonate.UserName = "system:serviceaccount:" + p.NS + ":genesis" })
	p.await(t, "a denial", func(ctx context.Context) bool {
		_, err := asJob.Kube.CoreV1().Secrets(p.NS).Get(ctx, "validator-0-operator", metav1.GetOptions{})
		return apierrors.IsForbidden(err)
	})
}
