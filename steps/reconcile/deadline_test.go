package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	batchclient "k8s.io/client-go/kubernetes/typed/batch/v1"
)

// fakeJobs records patches, and fails the first ones.
type fakeJobs struct {
	batchclient.JobInterface
	failures int
	patches  []string
}

func (f *fakeJobs) Patch(_ context.Context, name string, _ types.PatchType, patch []byte, _ metav1.PatchOptions, _ ...string) (*batchv1.Job, error) {
	f.patches = append(f.patches, name+" "+string(patch))
	if len(f.patches) <= f.failures {
		return nil, errors.New("connection refused")
	}
	return &batchv1.Job{}, nil
}

func TestOnlyALongReconciliationExtendsTheDeadlineOfItsJob(t *testing.T) {
	t.Parallel()
	const patch = `reconcile-1 {"spec":{"activeDeadlineSeconds":86400}}`
	for name, c := range map[string]struct {
		lasts    time.Duration
		failures int
		want     []string
	}{
		"no drift":         {lasts: 9 * time.Second},
		"a repair":         {lasts: time.Hour, want: []string{patch}},
		"a failed request": {lasts: time.Hour, failures: 1, want: []string{patch, patch}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				jobs := &fakeJobs{failures: c.failures}
				stop := extendDeadline(t.Context(), slog.New(slog.DiscardHandler), jobs, "reconcile-1", 24*time.Hour)
				time.Sleep(c.lasts) // on the fake clock
				stop()
				require.Equal(t, c.want, jobs.patches)
			})
		})
	}
}
