package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestWithoutWaitingTheResultComesFromFollow(t *testing.T) {
	t.Parallel()
	var j finishedJob
	j.step("load-keys").Info("the keys of 3 validators are valid")
	j.fail("plan", fault.New(fault.Refused, "validator-2 is jailed").WithAdvice("unjail it"))
	kubeconfig := j.cluster(t)

	out, _, err := typed(t, "scale", "3", "--wait=false", kubeconfig)
	require.NoError(t, err, "the run's failure is not awaited")
	require.NotContains(t, out, "load-keys")
	_, line, found := strings.Cut(strings.TrimSpace(out), "run: kubectl rollcall ")
	require.True(t, found, out)

	out, _, err = typed(t, strings.Fields(line)...)
	require.Equal(t, fault.Refused, fault.CodeOf(err), err)
	require.ErrorContains(t, err, "validator-2 is jailed")
	require.Contains(t, out, "the keys of 3 validators are valid")

	out, _, err = typed(t, "roll", "--wait=false", "-o", "json", kubeconfig)
	require.NoError(t, err)
	var run runResult
	require.NoError(t, json.Unmarshal([]byte(out), &run), out)
	require.Regexp(t, `^job chain roll-\w+ 1$`, strings.Join([]string{run.Kind, run.Namespace, run.Name, run.UID}, " "))
}

func TestFollowingAWorkflowThatHasEnded(t *testing.T) {
	t.Parallel()
	responses := withNetwork(t, recorded())
	responses["/api/v1/namespaces/chain/pods"] = `{"apiVersion":"v1","kind":"PodList"}`
	for name, spec := range map[string]string{
		"dry":        `{"workflowTemplateRef":{"name":"roll"},"arguments":{"parameters":[{"name":"dryRun","value":"true"}]}}`,
		"unrecorded": `{"workflowTemplateRef":{"name":"repair"},"arguments":{"parameters":[{"name":"operation","value":"roll"}]}}`,
		"foreign":    `{}`,
	} {
		responses["/apis/argoproj.io/v1alpha1/namespaces/chain/workflows/"+name] = fmt.Sprintf(`{"apiVersion":"argoproj.io/v1alpha1","kind":"Workflow",
			"metadata":{"uid":"9"},"spec":%s,"status":{"phase":"Succeeded","finishedAt":"2026-12-01T10:00:00Z"}}`, spec)
	}
	requireTranscripts(t, "follow", cluster(t, responses), "follow dry", "follow Workflow/unrecorded", "follow foreign", "follow job/dry", "follow pod/dry")
}

func TestEveryDryRunHasAnOutputFlag(t *testing.T) {
	t.Parallel()
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		require.True(t, cmd.Flags().Lookup("dry-run") == nil || cmd.Flags().Lookup("output") != nil, cmd.CommandPath())
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(Command())
}

func TestADryRunPrintsItsPlanAsADocument(t *testing.T) {
	t.Parallel()
	want := plan.Plan{Operation: "roll", Height: 42, Changes: []plan.Change{{Pod: "validator-1"}}}
	var j finishedJob
	j.step("run").Info("a summary", "plan", encode(t, want))
	kubeconfig := j.cluster(t)
	for _, line := range []string{"roll", "scale 3 --wait=false", "upgrade chain:v2", "recover", "resync validator-1", "unjail validator-1"} {
		require.Equal(t, want, decoded[planResult](t, append(strings.Fields(line), "--dry-run", kubeconfig)...).Plan, line)
	}
}

func TestRelatedCommandsAcceptTheSameSpellings(t *testing.T) {
	t.Parallel()
	digest := strings.Repeat("a", 64)
	for line, want := range map[string]string{
		"upgrade chain:v2":            "IMAGE=chain:v2",
		"upgrade --image chain:v2":    "IMAGE=chain:v2",
		"recover chain:v2 --yes":      "IMAGE=chain:v2",
		"recover --image chain --yes": "IMAGE=chain",
		"resync validator-1 --yes --snapshot https://example.com/a.tar --snapshot-sha256 " + digest: "SHA256=" + digest,
	} {
		var j finishedJob
		_, _, err := typed(t, append(strings.Fields(line), "--wait=false", j.cluster(t))...)
		require.NoError(t, err, line)
		require.Contains(t, j.variables(), want, line)
	}
	for _, line := range []string{"recover validator-1 --yes", "recover a:1 --image b:1 --yes", "upgrade a:1 --image b:1"} {
		var j finishedJob
		_, _, err := typed(t, append(strings.Fields(line), j.cluster(t))...)
		require.Equal(t, fault.Config, fault.CodeOf(err), line)
		require.Empty(t, j.variables(), line)
	}
	for line, flag := range map[string]string{"new node --sha256=1": "snapshot-sha256", "new node --chain-id=1": "join", "lock --lock-wait=1s": "wait"} {
		cmd, args, err := Command().Find(strings.Fields(line))
		require.NoError(t, err, line)
		require.NoError(t, cmd.ParseFlags(args), line)
		require.True(t, cmd.Flags().Changed(flag), line)
	}
}

func TestAScriptMustConfirmWhatCannotBeUndone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		line, answer string
		want         fault.Code
		asks         bool
	}{
		{"remove validator-1", "", fault.Config, true},
		{"replace validator-1", "", fault.Config, true},
		{"recover", "", fault.Config, true},
		{"remove validator-1 --yes", "", fault.OK, false},
		{"recover --yes", "", fault.OK, false},
		{"resync validator-1", "Yes\r\n", fault.OK, true},
		{"resync validator-1", "no\n", fault.Refused, true},
		{"resync validator-1", "", fault.Config, true},
		{"resync validator-1 --yes", "", fault.OK, false},
		{"resync validator-1 --keep-old", "", fault.OK, false},
		{"resync validator-1 --snapshot /tmp/a.tar", "yes\n", fault.Config, false},
		{"resync validator-1 --sha256 " + strings.Repeat("a", 64), "yes\n", fault.Config, false},
		{"resync validator-1 --snapshot https://example.com/a.tar --sha256 abc", "yes\n", fault.Config, false},
	} {
		var j finishedJob
		var prompt bytes.Buffer
		err := answered(t, &j, c.line, strings.NewReader(c.answer), &prompt)
		require.Equal(t, c.want, fault.CodeOf(err), "%s: %v", c.line, err)
		require.Equal(t, c.asks, strings.Contains(prompt.String(), "Type yes"), c.line)
		require.Equal(t, err == nil, len(j.variables()) > 0, c.line)
		if c.asks && err == nil {
			require.Contains(t, prompt.String(), "deletes the chain data of validator-1")
			require.Contains(t, j.variables(), "YES=true")
		}
	}
}

// answered submits a command line with the given standard input and standard error.
func answered(t *testing.T, j *finishedJob, line string, in io.Reader, errOut io.Writer) error {
	t.Helper()
	root := Command()
	root.SetIn(in)
	root.SetOut(io.Discard)
	root.SetErr(errOut)
	root.SetArgs(append(strings.Fields(line), "--wait=false", j.cluster(t)))
	return root.ExecuteContext(t.Context())
}

func TestAnOperationThatRequiresYesAlwaysAsks(t *testing.T) {
	t.Parallel()
	for _, op := range operation.All {
		require.True(t, op.Command.Confirm != nil || !op.HasParameter(operation.ParamYes), op.Name)
	}
}

func TestStatusAsADocumentHasLiveValues(t *testing.T) {
	t.Parallel()
	n := recorded()
	c := inZones(n, "a", "b")
	c.Height, c.Validators[1].SetEntry, c.Validators[1].StakingRecord.Status = 77, nil, chain.Jailed
	var out bytes.Buffer
	require.NoError(t, (&outputFlag{format: formatJSON}).print(&out, statusView{Network: n, census: c}.withLiveValues()))
	var got statusView
	require.NoError(t, json.Unmarshal(out.Bytes(), &got))
	require.EqualValues(t, 42, got.Network.Status.Height, "the stored object is unchanged")
	require.EqualValues(t, 77, got.Live.Height)
	require.True(t, got.Live.Validators[0].Signing)
	jailed := got.Live.Validators[1]
	require.Equal(t, liveValidator{Name: "validator-1", Address: "1", State: v1alpha1.BondJailed, Standing: "Missing", Health: jailed.Health}, jailed)
	require.Equal(t, census.ReasonJailed, jailed.Health.Reason)

	got = decoded[statusView](t, "status", cluster(t, withNetwork(t, recorded())))
	require.Nil(t, got.Live)
	require.NotEmpty(t, got.NotLive)
}

func TestALongReasonKeepsItsAdvice(t *testing.T) {
	t.Parallel()
	censusErr := fault.New(fault.Config, "%w", errors.New(strings.Repeat("no answer; ", 40))).WithAdvice("check spec.chain.rpc")
	require.Contains(t, statusText(t, statusView{Network: recorded(), censusErr: censusErr}), "check spec.chain.rpc")
}

func TestWithoutWaitingAWorkflowMustStillFindItsController(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Spec.Chain.Adapter, n.Spec.Chain.RPC, n.Spec.Safety.MaxValidators = "cosmos", hangUp(t)+"/{ordinal}", 16
	responses := withNetwork(t, n)
	responses["/apis/apps/v1/namespaces/chain/statefulsets/validator"] = `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"validator"},
		"spec":{"replicas":2,"selector":{"matchLabels":{"app":"validator"}}}}`
	responses["/apis/argoproj.io/v1alpha1/namespaces/chain/workflowtemplates/roll"] = `{"apiVersion":"argoproj.io/v1alpha1","kind":"WorkflowTemplate"}`
	var reads atomic.Int32
	kubeconfig := kubeconfig(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/workflows") {
			respond(w, r, responses)
			return
		}
		phase := ""
		if strings.Contains(r.URL.Path, "/workflows/roll-") && reads.Add(1) > 1 {
			phase = "Running"
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion":"argoproj.io/v1alpha1","kind":"Workflow","status":{"phase":%q}}`, phase)
	}))
	out, _, err := typed(t, "roll", "--wait=false", "--instanceid=", kubeconfig)
	require.NoError(t, err)
	require.Contains(t, out, "kubectl rollcall follow workflow/roll-")
	require.EqualValues(t, 2, reads.Load(), "the command ends once a controller has picked up the workflow")
}
