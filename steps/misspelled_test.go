package steps_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/steps"
)

// fakeAPI is an API server that has only the run's Workflow. A step that requests anything else has begun its work.
type fakeAPI struct {
	// versions are the Workflow's successive versions; the last one remains.
	versions []*wfv1.Workflow
	// status, if set, is the response to a request for the Workflow.
	status int

	reads atomic.Int32
	begun atomic.Bool
}

func (a *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path != "/apis/argoproj.io/v1alpha1/namespaces/net/workflows/run":
		a.begun.Store(true)
		w.WriteHeader(http.StatusForbidden)
	case a.status != 0:
		w.WriteHeader(a.status)
	default:
		version := min(int(a.reads.Add(1)), len(a.versions)) - 1
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(a.versions[version])
	}
}

// run runs a step with variables of the form NAME=VALUE. It returns nil if the step has begun its work.
func (a *fakeAPI) run(t *testing.T, name string, variables ...string) error {
	t.Helper()
	server := httptest.NewServer(a)
	defer server.Close()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	const config = `{current-context: c, contexts: [{name: c, context: {cluster: c, namespace: net}}], clusters: [{name: c, cluster: {server: %q}}]}`
	require.NoError(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, config, server.URL), 0o600))
	kind := "Job"
	if len(a.versions) > 0 || a.status != 0 {
		kind = "Workflow"
	}
	identity := []string{
		"KUBERNETES_SERVICE_HOST=", "KUBECONFIG=" + kubeconfig,
		"ROLLCALL_RUN_KIND=" + kind, "ROLLCALL_RUN_NAME=run", "ROLLCALL_RUN_UID=uid", "ROLLCALL_POD=pod",
		"ROLLCALL_BACKUP_TO=configmap/backup", "ROLLCALL_BACKUP_FROM=configmap/backup",
	}
	for _, variable := range append(identity, variables...) {
		key, value, _ := strings.Cut(variable, "=")
		t.Setenv(key, value)
	}
	s, found := steps.Find(name)
	require.True(t, found, name)
	_, err := s.Run(t.Context(), slog.New(slog.DiscardHandler))
	if a.begun.Load() {
		return nil
	}
	require.Error(t, err, "the step has ended without a request")
	return err
}

func serving(versions ...*wfv1.Workflow) *fakeAPI { return &fakeAPI{versions: versions} }

func installedTemplates(t *testing.T) map[string]wfv1.WorkflowSpec {
	t.Helper()
	files, err := filepath.Glob("../workflows/*/*.yaml")
	require.NoError(t, err)
	specs := map[string]wfv1.WorkflowSpec{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var template wfv1.WorkflowTemplate
		require.NoError(t, yaml.Unmarshal(text, &template))
		if template.Kind == "WorkflowTemplate" {
			specs[template.Name] = template.Spec
		}
	}
	require.Len(t, specs, len(operation.AllWithTemplates())+2, "the operations, backup-state and restore-state")
	return specs
}

// submitted returns the Workflow of argo submit with parameters of the form NAME=VALUE, after Argo's controller has started it.
func submitted(name string, template wfv1.WorkflowSpec, parameters ...string) *wfv1.Workflow {
	w := &wfv1.Workflow{}
	w.APIVersion, w.Kind = "argoproj.io/v1alpha1", "Workflow"
	w.Spec.WorkflowTemplateRef = &wfv1.WorkflowTemplateRef{Name: name}
	stored := template.DeepCopy()
	for _, parameter := range parameters {
		key, value, _ := strings.Cut(parameter, "=")
		p := wfv1.Parameter{Name: key, Value: wfv1.AnyStringPtr(value)}
		w.Spec.Arguments.Parameters = append(w.Spec.Arguments.Parameters, p)
		if stored.Arguments.GetParameterByName(key) == nil {
			stored.Arguments.Parameters = append(stored.Arguments.Parameters, p)
		}
	}
	w.Status.StoredWorkflowSpec = stored
	return w
}

func requireRefusal(t *testing.T, err error, texts ...string) {
	t.Helper()
	require.Error(t, err, "the step has begun its work")
	require.Equal(t, fault.Config, fault.CodeOf(err), err)
	for _, text := range texts {
		require.Contains(t, fault.Describe(err).String(), text)
	}
}

func TestEveryTemplateRefusesAnUnknownParameterAndAcceptsItsOwn(t *testing.T) {
	for name, spec := range installedTemplates(t) {
		var declared []string
		for _, p := range spec.Arguments.Parameters {
			declared = append(declared, p.Name+"=\"it's\"\n$(HOME) {{x}}")
		}
		for _, template := range spec.Templates {
			if len(template.Sidecars) == 0 {
				continue
			}
			first := template.Sidecars[0].Command[0]
			t.Run(name+"/"+template.Name, func(t *testing.T) {
				require.NoError(t, serving(submitted(name, spec, declared...)).run(t, first))

				err := serving(submitted(name, spec, "claims=x", "Net_work=x")).run(t, first)
				requireRefusal(t, err, `"claims"`, `"Net_work"`, "WorkflowTemplate "+name)
			})
		}
	}
}

func TestTheRefusalNamesTheNearestParameter(t *testing.T) {
	specs := installedTemplates(t)
	for _, c := range []struct{ template, parameter, want string }{
		{"scale-down", "dry-run=true", "is dryRun"},
		{"scale-down", "DRY_RUN=true", "is dryRun"},
		{"scale-down", "preview=true", "is dryRun"},
		{"scale-down", "validator=4", "is validators"},
		{"scale-down", "names=validator-2", `"names"`},
		{"roll", "name=validator-2", "is names"},
		{"roll", "no-rollback=true", "is noRollback"},
		{"upgrade", "halt-height=100", "is haltHeight"},
		{"restore-state", "dry-run=true", "is dryRun"},
		{"backup-state", "recipient=age1", "is recipients"},
		{"backup-state", "dryRun=true", "has no dry run"},
		{"repair", "dryRun=true", "has no dry run"},
	} {
		t.Run(c.template+" "+c.parameter, func(t *testing.T) {
			requireRefusal(t, serving(submitted(c.template, specs[c.template], c.parameter)).run(t, "run"), c.want)
		})
	}
}

func TestAParameterOfTheUserIsAccepted(t *testing.T) {
	spec := installedTemplates(t)["scale-down"]
	label := func(w *wfv1.Workflow, value string) {
		cmp.Or(w.Status.StoredWorkflowSpec, &w.Spec).PodMetadata = &wfv1.Metadata{Labels: map[string]string{"own": value}}
	}
	own := func(w *wfv1.Workflow) {
		w.Spec.WorkflowTemplateRef, w.Status.StoredWorkflowSpec = nil, nil
		w.Spec.Templates = []wfv1.Template{{Name: "main"}}
	}
	for name, c := range map[string]struct {
		parameter string
		change    func(*wfv1.Workflow)
		refused   bool
	}{
		"in the user's Workflow":         {parameter: "ticket=7", change: own},
		"in the user's WorkflowTemplate": {parameter: "ticket=7", change: func(w *wfv1.Workflow) { w.Spec.WorkflowTemplateRef.Name = "release" }},
		"beside a hook of the user":      {parameter: "ticket=7", change: func(w *wfv1.Workflow) { w.Spec.Hooks = wfv1.LifecycleHooks{"exit": {}} }},
		"in a patched template":          {parameter: "ticket=7", change: func(w *wfv1.Workflow) { label(w, "{{workflow.parameters.ticket}}") }},
		"in an expression":               {parameter: "ticket-id=7", change: func(w *wfv1.Workflow) { label(w, `{{=workflow.parameters["ticket-id"]}}`) }},
		"that a patch has replaced":      {parameter: "lockWait=10m", change: func(w *wfv1.Workflow) { w.Status.StoredWorkflowSpec = &wfv1.WorkflowSpec{} }},
		"from workflowDefaults":          {parameter: "team=a", change: func(w *wfv1.Workflow) { w.Spec.Arguments.Parameters = nil }},
		"a preview that is off":          {parameter: "dry-run=false", change: own},
		"a preview that the user's Workflow reads": {parameter: "dry-run=true", change: func(w *wfv1.Workflow) {
			own(w)
			label(w, "{{workflow.parameters.dry-run}}")
		}},

		"but not a preview that nothing reads": {parameter: "dry-run=true", change: own, refused: true},
		"but not a prefix of a used name":      {parameter: "tick=7", change: func(w *wfv1.Workflow) { label(w, "{{workflow.parameters.ticket}}") }, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := submitted("scale-down", spec, c.parameter)
			c.change(w)
			err := serving(w).run(t, "acquire-lock")
			if c.refused {
				requireRefusal(t, err, "unknown parameter")
				return
			}
			require.NoError(t, err)
		})
	}
}

// Argo's controller creates the first pod before it writes the Workflow's status.
func TestTheCheckOfTheParametersWaitsForTheWorkflowsStatus(t *testing.T) {
	started := submitted("backup-state", installedTemplates(t)["backup-state"], "to=configmap/backup")
	created := started.DeepCopy()
	created.Status = wfv1.WorkflowStatus{}
	require.NoError(t, serving(created, started).run(t, "backup-state"))
}

func TestOnlyAWorkflowThatCanNeverBeReadIsNotChecked(t *testing.T) {
	require.NoError(t, (&fakeAPI{status: http.StatusForbidden}).run(t, "run"))
	require.NoError(t, (&fakeAPI{status: http.StatusNotFound}).run(t, "run"))
	err := (&fakeAPI{status: http.StatusServiceUnavailable}).run(t, "run")
	require.Equal(t, fault.Transient, fault.CodeOf(err))
}

func TestAJobRefusesAMisspelledVariable(t *testing.T) {
	for variable, want := range map[string]string{
		"ROLLCALL_DRYRUN=true":      "ROLLCALL_DRY_RUN",
		"ROLLCALL_DRY-RUN=true":     "ROLLCALL_DRY_RUN",
		"rollcall_dry_run=1":        "ROLLCALL_DRY_RUN",
		"ROLLCALL_dryRun=true":      "ROLLCALL_DRY_RUN",
		"ROLLCALL_DRY_RNU=true":     "ROLLCALL_DRY_RUN",
		"ROLLCAL_DRY_RUN=true":      "ROLLCALL_DRY_RUN",
		"ROLLCALL_PREVIEW=yes":      "ROLLCALL_DRY_RUN",
		"DRY_RUN=true":              "ROLLCALL_DRY_RUN",
		"ROLLCALL_NAME=validator-2": "ROLLCALL_NAMES",
		"ROLLCALL_NOROLLBACK=true":  "ROLLCALL_NO_ROLLBACK",
	} {
		t.Run(variable, func(t *testing.T) {
			name, _, _ := strings.Cut(variable, "=")
			requireRefusal(t, serving().run(t, "run", "ROLLCALL_OPERATION=roll", variable), name, "rename it to "+want)
			require.NoError(t, serving().run(t, "release-lock"), "a cleanup must work after such an error")
		})
	}
}

func TestAJobAcceptsEveryValidOrUnrelatedVariable(t *testing.T) {
	valid := []string{
		"ROLLCALL_LOG_LEVEL=debug", "ROLLCALL_MEMORY_DIR=/tmp", "ROLLCALL_RPC_FOUNDRY=secret", "ROLLCALL_VERSION=1", "HOME=/", "NAME=x",
		"ROLLCALL_DRYRUN=false", "ROLLCALL_LOCKWAIT=",
		// Kubernetes sets these for Services.
		"ROLLCALL_PORT=tcp://10.0.0.1:80", "ROLLCALL_SERVICE_HOST=10.0.0.1", "ROLLCALL_DRY_RUN_PORT=tcp://10.0.0.1:80", "ROLLCALL_DRY_PORT=tcp://10.0.0.1:80",
	}
	for _, s := range steps.All {
		names, _ := variables(t, s)
		for _, name := range names {
			if !isCommon(t, name) {
				valid = append(valid, name+"=1")
			}
		}
	}
	for _, o := range operation.All {
		require.NoError(t, serving().run(t, "run", append(valid, "ROLLCALL_OPERATION="+string(o.Name))...), o.Name)
	}
}

// isCommon reports whether the step run parses a variable, which then needs a value of its type.
func isCommon(t *testing.T, name string) bool {
	t.Helper()
	s, _ := steps.Find("run")
	names, _ := variables(t, s)
	return slices.Contains(names, name)
}

// Both steps would start a repair.
func TestReconcileAndWatchRefuseADryRun(t *testing.T) {
	for _, name := range []string{"reconcile", "watch"} {
		requireRefusal(t, serving().run(t, name, "ROLLCALL_DRY_RUN=true"), name+" has no dry run")
	}
}

func TestAnArgumentOfACallIsHonoredOrRefusedByName(t *testing.T) {
	arguments := func(names ...string) (all wfv1.Arguments) {
		for _, name := range names {
			all.Parameters = append(all.Parameters, wfv1.Parameter{Name: name, Value: wfv1.AnyStringPtr("true")})
		}
		return all
	}
	ref := func(name string) *wfv1.TemplateRef { return &wfv1.TemplateRef{Name: name, Template: name} }
	inSteps := func(template string, names ...string) wfv1.Template {
		return wfv1.Template{Steps: []wfv1.ParallelSteps{{Steps: []wfv1.WorkflowStep{{TemplateRef: ref(template), Arguments: arguments(names...)}}}}}
	}
	inDAG := wfv1.Template{DAG: &wfv1.DAGTemplate{Tasks: []wfv1.DAGTask{{TemplateRef: ref("restore-state"), Arguments: arguments("dry-run")}}}}
	for name, c := range map[string]struct {
		own, stored wfv1.Template
		globals     []string
		refusal     string
	}{
		"known arguments":                     {own: inSteps("scale", "validators", "dryRun"), globals: []string{"ticket"}},
		"the user's template":                 {own: inSteps("notify", "dry-run"), globals: []string{"reason"}},
		"a misspelled argument":               {own: inSteps("scale", "validators", "dry-run"), refusal: `"dry-run" (the nearest known parameter is dryRun)`},
		"an argument of another operation":    {own: inSteps("scale-up", "validators", "names"), refusal: `"names"`},
		"in a DAG":                            {own: inDAG, refusal: `"dry-run"`},
		"in the user's WorkflowTemplate":      {stored: inSteps("roll", "name"), refusal: "is names"},
		"a parameter that no argument passes": {own: inSteps("scale-down", "validators"), globals: []string{"dryRun"}, refusal: `"dryRun" does not reach`},
	} {
		t.Run(name, func(t *testing.T) {
			w := &wfv1.Workflow{Spec: wfv1.WorkflowSpec{Templates: []wfv1.Template{c.own}, Arguments: arguments(c.globals...)}}
			w.APIVersion, w.Kind, w.Status.StoredTemplates = "argoproj.io/v1alpha1", "Workflow", map[string]wfv1.Template{"namespaced/own/main": c.stored}
			if err := serving(w).run(t, "run"); c.refusal == "" {
				require.NoError(t, err)
			} else {
				requireRefusal(t, err, c.refusal)
			}
		})
	}
}
