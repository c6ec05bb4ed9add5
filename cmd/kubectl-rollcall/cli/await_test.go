package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// lateJob is a Job with the UID "1" that has logged its last step, and whose log stays open. Its
// controller reports a failure, but only after the plugin has read the status three times since.
type lateJob struct{ reported atomic.Bool }

// cluster selects a fake API server with the Job. holder is the UID of the run that holds the lock.
func (j *lateJob) cluster(t *testing.T, status v1alpha1.ValidatorNetworkStatus, holder string) string {
	t.Helper()
	n := recorded()
	n.Spec.Chain.Adapter, n.Spec.Chain.RPC, n.Spec.Safety.MaxValidators = "cosmos", hangUp(t), 16
	n.Status.LastOperation, n.Status.History = status.LastOperation, status.History
	responses := withNetwork(t, n)
	if holder != "" {
		responses[lockPath] = fmt.Sprintf(`{"apiVersion":"rollcall.dev/v1alpha1","kind":"DeploymentLock","metadata":{"name":"demo","namespace":"chain","resourceVersion":"7"},
			"spec":{"token":3,"ttlSeconds":180,"holder":{"run":{"uid":%q}}}}`, holder)
	}
	responses["/apis/batch/v1/namespaces/chain/cronjobs/scale"] = `{"apiVersion":"batch/v1","kind":"CronJob"}`
	responses["/api/v1/namespaces/chain/pods"] = `{"apiVersion":"v1","kind":"PodList","items":[{"metadata":{"name":"runner"},"spec":{"containers":[{"name":"run"}]}}]}`
	responses["/apis/apps/v1/namespaces/chain/statefulsets/validator"] = `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"validator"},
		"spec":{"replicas":2,"selector":{"matchLabels":{"app":"validator"}}}}`
	var logged atomic.Bool
	var reads atomic.Int32
	failed := make(chan struct{})
	return kubeconfig(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/runner/log"):
			logged.Store(true)
			_, _ = io.WriteString(w, `{"level":"INFO","step":"release-lock","msg":"lock released"}`+"\n"+`{"level":"INFO","step":"run","msg":"the result again"}`+"\n")
			w.(http.Flusher).Flush()
			select {
			case <-r.Context().Done():
			case <-failed:
			}
		case strings.Contains(path, "/jobs"):
			conditions := ""
			if reads.Load() >= 3 {
				j.reported.Store(true)
				conditions = `{"type":"Failed","status":"True","message":"reported by the controller"}`
			}
			fmt.Fprintf(w, `{"apiVersion":"batch/v1","kind":"Job","metadata":{"uid":"1"},"status":{"active":1,"conditions":[%s]}}`, conditions)
		default:
			if path == networksPath+"/demo" && logged.Load() && reads.Add(1) == 3 {
				close(failed)
			}
			respond(w, r, responses)
		}
	}))
}

func TestOnlyItsOwnFinishedRunEndsTheCommandBeforeTheController(t *testing.T) {
	t.Parallel()
	record := func(uid, operation string, phase v1alpha1.OperationPhase) *v1alpha1.Operation {
		return &v1alpha1.Operation{Type: operation, Run: v1alpha1.RunReference{UID: uid}, Phase: phase}
	}
	own := record("1", "scale-up", v1alpha1.OperationSucceeded)
	for name, c := range map[string]struct {
		last, before *v1alpha1.Operation
		holder       string
		early        bool
	}{
		"it has succeeded, and the lock is free":   {last: own, early: true},
		"the next run already holds the lock":      {last: record("2", "roll", v1alpha1.OperationRunning), before: own, holder: "2", early: true},
		"it still holds the lock":                  {last: own, holder: "1"},
		"another run has succeeded":                {last: record("2", "scale-up", v1alpha1.OperationSucceeded)},
		"another operation of the run succeeded":   {last: record("1", "roll", v1alpha1.OperationSucceeded)},
		"an attempt has failed and may be retried": {last: record("1", "scale-up", v1alpha1.OperationFailed)},
		"a later attempt has failed":               {last: record("1", "scale-up", v1alpha1.OperationFailed), before: own},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			status := v1alpha1.ValidatorNetworkStatus{LastOperation: c.last}
			if c.before != nil {
				status.History = []v1alpha1.Operation{*c.before}
			}
			job := &lateJob{}
			out, _, err := typed(t, "scale", "3", job.cluster(t, status, c.holder))
			require.Equal(t, c.early, !job.reported.Load(), out)
			if c.last == own || c.early { // the status is authoritative, also after the controller's report
				require.NoError(t, err)
				require.Regexp(t, `release-lock +lock released\ndone\n$`, out)
			} else {
				require.ErrorContains(t, err, "reported by the controller")
			}
		})
	}
}
