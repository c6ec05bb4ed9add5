package runs_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

func TestShortNamesStayApart(t *testing.T) {
	t.Parallel()
	require.Equal(t, "repair-demo-7", runs.ShortenName("repair-demo-7", 60))
	long := "repair-" + strings.Repeat("a-long-name.", 12)
	seen := map[string]bool{}
	for _, token := range []string{"7", "8", "17"} {
		for limit := 20; limit <= 63; limit++ {
			s := runs.ShortenName(long+token, limit)
			require.LessOrEqual(t, len(s), limit)
			require.Empty(t, validation.IsDNS1123Subdomain(s), s)
			require.Empty(t, content.IsLabelValue(s), s)
			require.False(t, seen[fmt.Sprint(limit, s)], s)
			seen[fmt.Sprint(limit, s)] = true
		}
	}
}

func TestARunsEndIsReadFromTheRecord(t *testing.T) {
	t.Parallel()
	operation := func(uid string, phase v1alpha1.OperationPhase) v1alpha1.Operation {
		return v1alpha1.Operation{Type: "upgrade", Run: v1alpha1.RunReference{UID: uid}, Phase: phase, Step: "stake", Message: "no funds"}
	}
	failure := func(summary string) runs.Failure { return runs.Failure{Report: fault.Report{Summary: summary}} }
	last := operation("last", v1alpha1.OperationRunning)
	n := &v1alpha1.ValidatorNetwork{Status: v1alpha1.ValidatorNetworkStatus{LastOperation: &last, History: []v1alpha1.Operation{
		operation("good", v1alpha1.OperationSucceeded), operation("bad", v1alpha1.OperationFailed),
		{Type: "roll", Run: v1alpha1.RunReference{UID: "rolled"}, Phase: v1alpha1.OperationSucceeded},
	}}}
	for name, c := range map[string]struct {
		argo      runs.Outcome
		succeeded bool
		says      string
	}{
		"both say that it succeeded":                     {runs.Outcome{UID: "good", Succeeded: true}, true, ""},
		"the work was done, the pod failed after it":     {runs.Outcome{UID: "good", Failure: failure("lost")}, true, "lost"},
		"both say that it failed":                        {runs.Outcome{UID: "bad", Failure: failure("stake: Error (exit code 7)")}, false, "exit code 7"},
		"Argo doesn't say why":                           {runs.Outcome{UID: "bad"}, false, "no funds"},
		"the pod was lost, which Argo takes for success": {runs.Outcome{UID: "last", Succeeded: true}, false, "status shows that the run ended in step stake"},
		"it never began, which Argo takes for success":   {runs.Outcome{UID: "other", Succeeded: true}, false, "has no such run"},
		"it was refused before it was recorded":          {runs.Outcome{UID: "other", Failure: failure("(exit code 3)")}, false, "(exit code 3)"},
		"only the roll for the halt height succeeded":    {runs.Outcome{UID: "rolled", Failure: failure("cancelled")}, false, "cancelled"},
	} {
		got := c.argo.CorrectedByStatus(n, "upgrade")
		require.Equal(t, c.succeeded, got.Succeeded, name)
		require.Contains(t, got.Report.Summary, c.says, name)
	}
}
