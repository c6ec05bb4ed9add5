package reconciler

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// fakeArgo is an API server in which every Workflow has the same status.
type fakeArgo struct {
	// createCode and createReason are the API server's refusal to create a Workflow; 0 if it accepts it.
	createCode   int
	createReason string
	// phase is that of the Workflow and its pod, or empty if no controller runs. message is the pod's.
	phase, message string
}

func (a fakeArgo) RoundTrip(r *http.Request) (*http.Response, error) {
	code, body := http.StatusOK, fmt.Sprintf(`{"apiVersion":"argoproj.io/v1alpha1","kind":"Workflow","metadata":{"name":"repair","uid":"1"},
		"status":{"phase":%[1]q,"finishedAt":"2000-01-01T00:00:00Z","nodes":{"pod":{"type":"Pod","phase":%[1]q,"message":%[2]q}}}}`, a.phase, a.message)
	switch {
	case strings.Contains(r.URL.Path, "workflowtemplates"):
		body = `{"apiVersion":"argoproj.io/v1alpha1","kind":"WorkflowTemplate"}`
	case r.URL.Query().Has("watch"):
		body = ""
	case r.Method == http.MethodPost && a.createCode != 0:
		code, body = a.createCode, fmt.Sprintf(`{"apiVersion":"v1","kind":"Status","status":"Failure","code":%d,"reason":%q,"message":%q}`, a.createCode, a.createReason, a.message)
	}
	return &http.Response{StatusCode: code, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// sessionWithRepair returns a session whose network needs a scale-up, which is submitted to argo.
func sessionWithRepair(t *testing.T, f *steptest.Fake, argo fakeArgo) *step.Session {
	t.Helper()
	f.Network.Spec.Validators, f.Network.Spec.Safety.MaxValidators, f.Network.Status.LastOperation = 5, 5, nil
	f.Validators[4].Status, f.Network.Status.Roster[4].JoinedHeight = chain.Unstaked, 0
	s := unlockedSession(t, f)
	s.Config = &rest.Config{Host: "http://argo.invalid", Transport: argo}
	return s
}

func repairOptions(t *testing.T) Options {
	t.Helper()
	options := Options{Show: ignoreReport}
	require.NoError(t, step.LoadFromEnvironment(&options.Settings))
	return options
}

func TestARepairThatNeverGetsAPodStalls(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		argo  fakeArgo
		cause string
	}{
		"a LimitRange rejects the pod":     {fakeArgo{phase: "Error", message: "pods is forbidden: minimum cpu usage per Pod is 100m"}, "minimum cpu usage"},
		"the image cannot be pulled":       {fakeArgo{phase: "Pending", message: "ImagePullBackOff: Back-off pulling image"}, "ImagePullBackOff"},
		"a policy rejects the workflow":    {fakeArgo{createCode: http.StatusForbidden, createReason: "Forbidden", message: "exceeded quota: workflows"}, "exceeded quota"},
		"no controller picks up workflows": {fakeArgo{}, "no Argo controller"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			s := sessionWithRepair(t, f, c.argo)
			for run := 1; run <= 3; run++ {
				outcome, err := ReconcileOnce(t.Context(), s, repairOptions(t), nil)
				stored, getErr := s.Store.Get(t.Context())
				require.NoError(t, getErr)
				require.Equal(t, run >= 2, meta.IsStatusConditionTrue(stored.Status.Conditions, v1alpha1.ConditionStalled), "run %d: %s, %v", run, outcome.Message, err)
				if run >= 2 {
					require.Contains(t, meta.FindStatusCondition(stored.Status.Conditions, v1alpha1.ConditionStalled).Message, c.cause)
				}
			}
		})
	}
}

// Such workflows never raise the token in their names, so they use up the names.
func TestARepairRunsInThisProcessAfterManyWorkflowsWithoutAPod(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "every name is taken", func(t *testing.T, f *steptest.Fake) {
		s := sessionWithRepair(t, f, fakeArgo{createCode: http.StatusConflict, createReason: "AlreadyExists", phase: "Error"})
		outcome, err := ReconcileOnce(t.Context(), s, repairOptions(t), func(context.Context, *step.Session, Decision) (step.Result, error) { return step.Result{}, nil })
		require.NoError(t, err)
		require.Equal(t, Repaired, outcome.Ending)
	})
}
