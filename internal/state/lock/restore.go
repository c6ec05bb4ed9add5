package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// RestoreFromBackup creates a free lock with the fencing token and the previous holders from a backup, in every cluster
// that has no lock. An existing lock is newer than the backup, and stays unchanged.
func (l *Lock) RestoreFromBackup(ctx context.Context, token int64, previous []v1alpha1.PreviousHolder) error {
	errs := queryClusters(ctx, l.members, func(ctx context.Context, cluster *memberCluster) error {
		object := new(v1alpha1.DeploymentLock)
		object.Spec = v1alpha1.DeploymentLockSpec{Token: token, TTLSeconds: int32(l.ttl / time.Second)}
		object.Status.Previous = previous
		_, err := cluster.put(ctx, object)
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		return cluster.explainAPIError(err, "create")
	}, waitForAllClusters)
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("restore the history of lock %s: %w", l.name, err)
	}
	return nil
}
