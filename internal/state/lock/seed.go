package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// Seed creates a free lock with the fencing token and the previous holders from a backup, in every cluster
// that has no lock. An existing lock is newer than the backup, and stays unchanged.
func (l *Lock) Seed(ctx context.Context, token int64, previous []v1alpha1.PreviousHolder) error {
	errs := each(ctx, l.members, func(ctx context.Context, m *member) error {
		o := new(v1alpha1.DeploymentLock)
		o.Spec = v1alpha1.DeploymentLockSpec{Token: token, TTLSeconds: int32(l.ttl / time.Second)}
		o.Status.Previous = previous
		_, err := m.put(ctx, o)
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		return m.explain(err, "create")
	}, func([]error) <-chan time.Time { return nil })
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("restore the history of lock %s: %w", l.name, err)
	}
	return nil
}
