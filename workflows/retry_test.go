// Package workflows_test checks what the workflow templates decide by themselves.
package workflows_test

import (
	"os"
	"path/filepath"
	"testing"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/argoproj/argo-workflows/v3/util/expr/argoexpr"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// The messages are those of inferFailedReason and podReconciliation in Argo's
// workflow/controller/operator.go, and of the kubelet and the controllers whose words
// they pass on.
func TestARunGoesOnUnlessItHasDecidedItself(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status, message string
		again           bool
	}{
		"deleted, drained or preempted":        {"Error", "pod deleted", true},
		"evicted for a lack of memory":         {"Failed", "The node was low on resource: memory. Threshold quantity: 100Mi, available: 20Mi. ", true},
		"evicted for a full volume":            {"Failed", `Usage of EmptyDir volume "out" exceeds the limit "1Mi". `, true},
		"evicted, its containers forgotten":    {"Failed", "stake: ContainerStatusUnknown (exit code 137): The container could not be located when the pod was terminated", true},
		"shut down with its node":              {"Failed", "Pod was terminated in response to imminent node shutdown.", true},
		"refused by a node that restarts":      {"Failed", "Pod was rejected as the node is shutting down.", true},
		"lost with its node":                   {"Failed", "pod failed: neither main nor wait container completed successfully", true},
		"without a word about its containers":  {"Failed", "can't find failed message for pod scale-up-x namespace y", true},
		"killed":                               {"Failed", "stake: Error (exit code 137)", true},
		"stopped by a signal":                  {"Failed", "main: Error (exit code 75): stopped by a signal: a node exited with (exit code 1): x", true},
		"stopped before it could say anything": {"Failed", "main: Error (exit code 2)", true},
		"deleted just after a step's success":  {"Failed", `scale: Error (exit code 2): {"exitCode":0,"message":"5 pods","step":"scale"}`, true},
		"bad configuration":                    {"Failed", "main: Error (exit code 2): unknown parameter", false},
		"a busy lock":                          {"Failed", "main: Error (exit code 3): the lock is held", false},
		"timed out":                            {"Failed", "main: Error (exit code 6): no block", false},
	} {
		for template, strategy := range strategies(t) {
			again, err := argoexpr.EvalBool(strategy.Expression, map[string]any{"lastRetry": map[string]any{"status": c.status, "message": c.message}})
			require.NoError(t, err, template)
			require.Equal(t, c.again, again, "%s in %s", name, template)
		}
	}
}

// strategies are the retry strategies of all templates that run steps, each of which
// must have one with a limit.
func strategies(t *testing.T) map[string]*wfv1.RetryStrategy {
	t.Helper()
	files, err := filepath.Glob("*/*.yaml")
	require.NoError(t, err)
	found := map[string]*wfv1.RetryStrategy{}
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		var w wfv1.WorkflowTemplate
		require.NoError(t, yaml.Unmarshal(b, &w), file)
		if w.Kind != "WorkflowTemplate" {
			continue
		}
		for _, template := range w.Spec.Templates {
			if len(template.Sidecars) == 0 {
				continue
			}
			name := w.Name + "/" + template.Name
			require.NotNil(t, template.RetryStrategy, name)
			require.NotNil(t, template.RetryStrategy.Limit, name)
			found[name] = template.RetryStrategy
		}
	}
	require.NotEmpty(t, found)
	return found
}

// Argo counts all attempts of a pod against one limit, and multiplies the pause by the factor
// after each attempt.
func TestTheWaitingUpgradeSurvivesADailyEvictionUntilItsDeadline(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile(filepath.Join("templates", "upgrade.yaml"))
	require.NoError(t, err)
	var w wfv1.WorkflowTemplate
	require.NoError(t, yaml.Unmarshal(b, &w))
	const secondsPerDay = 24 * 60 * 60
	retry := w.GetTemplateByName("run").RetryStrategy
	require.GreaterOrEqual(t, int64(retry.Limit.IntValue()), *w.Spec.ActiveDeadlineSeconds/secondsPerDay)
	require.Nil(t, retry.Backoff.Factor, "a growing pause would outlast the upgrade's height")
}
