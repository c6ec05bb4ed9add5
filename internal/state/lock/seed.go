package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// Seed creates the lock, free, with a token and the previous holders that a
// backup remembers, in every cluster that has none. A lock that exists stays as
// it is: it knows better.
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
