package reconciler

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

func TestARepairIsFollowedOnlyWhileItUsesTheLock(t *testing.T) {
	t.Parallel()
	const planned, ttl = 7, 3 * time.Minute
	for name, c := range map[string]struct {
		token int64
		held  bool
		age   time.Duration // of the last renewal
		want  error
	}{
		"it renews the lock":                     {token: 8, held: true, age: ttl / 3},
		"its node is lost under the lock":        {token: 8, held: true, age: ttl / 2, want: errNoProgress},
		"its node is lost after the release":     {token: 8, want: errNoProgress},
		"its node is lost before the pod starts": {token: planned, want: errNotStarted},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				fakeLook := func(context.Context) (lock.HolderState, error) {
					return lock.HolderState{IsRunAlive: true, Info: lock.Info{Token: c.token, IsHeld: c.held, TTL: ttl, RenewedAt: new(metav1.NewMicroTime(time.Now().Add(-c.age)))}}, nil
				}
				require.Equal(t, c.want, awaitLostRepair(ctx, fakeLook, planned, ttl))
			})
		})
	}
}
