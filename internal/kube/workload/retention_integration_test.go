//go:build integration

package workload_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestLowerReplicasKeepTheClaim(t *testing.T) {
	t.Parallel()
	auth := workload.WriteAuth{Token: 1, CheckLock: allowed}
	for name, lower := range map[string]func(context.Context, *testing.T, site) error{
		"a scale-down": func(ctx context.Context, t *testing.T, s site) error {
			t.Helper()
			_, err := s.workload(t, "x").ScaleTo(ctx, roster.Ordinals{0}, auth)
			return err
		},
		"the stop after a key has moved": func(ctx context.Context, t *testing.T, s site) error {
			t.Helper()
			return workload.Fence(ctx, s.Clients(t, "x"), "validator", auth)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := site{kubetest.NewSite(t)}
			s.CreateStatefulSet(t, "validator", 2, map[string]string{"app": "validator"}, func(set *appsv1.StatefulSetSpec) {
				set.PodManagementPolicy = appsv1.ParallelPodManagement
				set.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{WhenScaled: "Delete"}
				set.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{
					AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
					Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
				}}}
			})
			s.settled(t, 2)
			require.NoError(t, lower(t.Context(), t, s))
			require.Eventually(t, func() bool { return s.StatefulSet(t, "validator").Status.Replicas < 2 }, time.Minute, 50*time.Millisecond)

			claim, err := s.Admin().CoreV1().PersistentVolumeClaims(s.NS).Get(t.Context(), "data-validator-1", metav1.GetOptions{})
			require.NoError(t, err)
			require.Empty(t, claim.OwnerReferences, "the garbage collector deletes a claim that the removed pod owns")

			const manifest = `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"validator"},
				"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Delete"}}}`
			_, err = s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), "validator", types.ApplyPatchType, []byte(manifest), metav1.PatchOptions{FieldManager: "helm"})
			require.NoError(t, err, "the chart can still be applied")
		})
	}
}
