package workflows_test

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"strconv"
	"strings"
	"testing"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/argoproj/argo-workflows/v3/util/expr/argoexpr"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// failedNode is an entry of workflow.failures, as in Argo's workflow/controller/operator.go.
type failedNode struct {
	DisplayName  string `json:"displayName"`
	TemplateName string `json:"templateName"`
	Message      string `json:"message"`
	FinishedAt   string `json:"finishedAt"`
}

func TestTheResultIsTheCauseAsASentence(t *testing.T) {
	t.Parallel()
	const early, late = "2026-12-01T10:00:00Z", "2026-12-01T10:01:00Z"
	const refusal = `plan: Error (exit code 2): {"exitCode":2,"message":"\"it's {{x}}\" is \u003c 4; request 4","next":"request 4"}`
	const sentence = `"it's {{x}}" is < 4; request 4`
	retry, evicted := failedNode{"w", "run", "retryStrategy.expression evaluated to false", late}, failedNode{"w(0)", "run", "pod deleted", early}
	for name, c := range map[string]struct {
		status string
		nodes  []failedNode
		want   string
	}{
		"a success":               {"Succeeded", nil, "succeeded"},
		"a success after a retry": {"Succeeded", []failedNode{evicted}, "succeeded"},
		"a refusal":               {"Failed", []failedNode{{"w(1)", "run", refusal, late}, retry, evicted}, sentence},
		"the pod's message is that of a killed container": {"Failed", []failedNode{
			{"plan", "run", refusal, early}, {"w(0)", "run", `load-keys: Error (exit code 137)`, late}, retry}, sentence},
		"no retry is left": {"Failed", []failedNode{
			{"w(2)", "run", `run: Error (exit code 75): {"exitCode":75,"message":"no node responds"}`, late}, evicted}, "no node responds"},
		"a message that is cut": {"Failed", []failedNode{
			{"w(0)", "run", `run: Error (exit code 5): {"exitCode":5,"message":"not ready: log ...","next":"read its log"}`, late}}, "not ready: log ...; read its log"},
		"the exit handler has failed too": {"Error", []failedNode{evicted, {"release-lock(0)", "release-lock", refusal, late}}, "pod deleted"},
	} {
		nodes, err := json.Marshal(c.nodes)
		require.NoError(t, err)
		tags := strings.NewReplacer("{{=workflow.status}}", c.status,
			"{{=toBase64(workflow.failures)}}", base64.StdEncoding.EncodeToString([]byte(strconv.Quote(string(nodes)))))
		for _, file := range []string{"templates/scale-down.yaml", "backup/backup-state.yaml", "backup/restore-state.yaml"} {
			equal, err := argoexpr.EvalBool("("+tags.Replace(exitHandler(t, file).Outputs.Parameters[0].ValueFrom.Expression)+") == want", map[string]any{"want": c.want})
			require.NoError(t, err, name)
			require.True(t, equal, "%s in %s", name, file)
		}
	}
}

// Argo evaluates a step's condition in every reconciliation, and abandons a running step if it is false.
func TestTheExitHandlerStaysSelectedAfterItsOwnFailure(t *testing.T) {
	t.Parallel()
	when := exitHandler(t, "templates/scale-down.yaml").Steps[0].Steps[0].When
	killed := failedNode{DisplayName: "w(0)", Message: "plan: OOMKilled (exit code 137)"}
	for _, c := range []struct {
		nodes []failedNode
		want  bool
	}{
		{[]failedNode{{DisplayName: "w(0)", Message: "stake: Error (exit code 5)" + report}}, false},
		{[]failedNode{killed}, true},
		{[]failedNode{killed, {DisplayName: "release-lock(0)", Message: "release-lock: Error (exit code 2)" + report}}, true},
	} {
		nodes, err := json.Marshal(c.nodes)
		require.NoError(t, err)
		runs, err := argoexpr.EvalBool(strings.Trim(when, "{=}"), map[string]any{"workflow": map[string]any{"status": "Failed", "failures": strconv.Quote(string(nodes))}})
		require.NoError(t, err)
		require.Equal(t, c.want, runs, c.nodes)
	}
}

func exitHandler(t *testing.T, file string) *wfv1.Template {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var w wfv1.WorkflowTemplate
	require.NoError(t, yaml.Unmarshal(text, &w))
	return w.GetTemplateByName(w.Spec.OnExit)
}
