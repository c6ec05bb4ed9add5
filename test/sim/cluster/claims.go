package cluster

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
)

// RecreateClaim deletes a claim, and creates it again as its StatefulSet would. The model stores only such claims, and deleted ones.
func (c *Cluster) RecreateClaim(name string) {
	c.Remove(Claims, name)
	c.Put(Claims, &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound},
	})
}

// DeleteClaim marks a claim as deleted. The caller removes it when no pod uses it any longer.
func (c *Cluster) DeleteClaim(name string) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}}
	if old, exists := c.Get(Claims, name).(*corev1.PersistentVolumeClaim); exists {
		claim = old.DeepCopy()
	}
	claim.DeletionTimestamp, claim.Spec.VolumeName = new(now()), VolumeOf(name)
	c.Put(Claims, claim)
}

// VolumeOf returns the name of a claim's PersistentVolume.
func VolumeOf(claim string) string { return "volume-of-" + claim }

type claimClient struct {
	coreclient.PersistentVolumeClaimInterface
	c *connection
}

// PersistentVolumeClaims implements CoreV1Interface.
func (g coreGroup) PersistentVolumeClaims(namespace string) coreclient.PersistentVolumeClaimInterface {
	return claimClient{g.CoreV1Interface.PersistentVolumeClaims(namespace), g.c}
}

// Get implements PersistentVolumeClaimInterface.
func (k claimClient) Get(ctx context.Context, name string, options metav1.GetOptions) (*corev1.PersistentVolumeClaim, error) {
	if k.c.cluster.Get(Claims, name) == nil {
		return k.PersistentVolumeClaimInterface.Get(ctx, name, options)
	}
	return copied[*corev1.PersistentVolumeClaim](k.c.get(ctx, Claims, name))
}
