package upgrade

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// fakeRecords is a chain that has applied an upgrade at a height, and whose old blocks have an age.
type fakeRecords struct {
	chain.Adapter
	applied int64
	age     time.Duration
}

func (r fakeRecords) AppliedUpgrade(context.Context, chain.Endpoint, string) (int64, error) {
	return r.applied, nil
}

func (r fakeRecords) BlockHash(context.Context, chain.Endpoint, int64) (string, time.Time, error) {
	return "AA", time.Now().Add(-r.age), nil
}

func TestTheChainConfirmsAVotedUpgrade(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		records          fakeRecords
		unvoted, skipped bool
		want             error
	}{
		"applied":                           {records: fakeRecords{applied: 60}},
		"skipped on the same history":       {records: fakeRecords{age: time.Hour}, skipped: true},
		"the new pods have made the blocks": {want: errNotApplied},
		"a halt height":                     {unvoted: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(time.Now().Add(-time.Minute))}
			for _, v := range f.Validators {
				v.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: running}}}
			}
			s := f.Session(t)
			c, err := s.TakeCensus(t.Context(), census.Options{})
			require.NoError(t, err)
			s.Adapter = x.records
			record := v1alpha1.UpgradeStatus{Name: "v2", Height: 60, Unvoted: x.unvoted}
			require.ErrorIs(t, confirmApplied(t.Context(), s, c, &record), x.want)
			require.Equal(t, x.skipped, record.Skipped)
		})
	}
}
