package runs

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// FoundRun is a run (the Argo Workflow or Job of an operation) that was submitted earlier, by any client.
type FoundRun struct {
	Run
	Runner    Runner
	Operation operation.Name
	// Network is empty if the run defaults to the only ValidatorNetwork in its namespace.
	Network string
	DryRun  bool
}

// Find returns the run that ref names: job/NAME, workflow/NAME, or NAME for either kind.
func Find(ctx context.Context, workflows *Workflows, jobs Jobs, ref string) (FoundRun, error) {
	kinds, name := []string{jobKind, workflowKind}, ref
	if kind, rest, qualified := strings.Cut(ref, "/"); qualified {
		kind = strings.ToLower(kind)
		if !slices.Contains(kinds, kind) {
			return FoundRun{}, fault.New(fault.Config, "%q is not a kind of run", kind).WithAdvice("specify job/NAME or workflow/NAME")
		}
		kinds, name = []string{kind}, rest
	}
	find := map[string]func(context.Context, string) (FoundRun, error){jobKind: jobs.find, workflowKind: workflows.find}
	for _, kind := range kinds {
		run, err := find[kind](ctx, name)
		if apierrors.IsNotFound(err) {
			continue
		}
		if _, known := operation.Find(run.Operation); err == nil && !known {
			err = fault.New(fault.Config, "%s does not run an operation of Rollcall", run.Run).WithAdvice("%s", run.InspectCommand())
		}
		return run, err
	}
	return FoundRun{}, fault.New(fault.Config, "run %s does not exist in namespace %s", ref, jobs.Namespace).
		WithAdvice("a run is deleted a day after it ends; find its result with %s", remedy.History())
}

func (j Jobs) find(ctx context.Context, name string) (FoundRun, error) {
	job, err := j.Kube.BatchV1().Jobs(j.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return FoundRun{}, kube.WrapAPIError(err, "get", "jobs.batch", j.Namespace, name)
	}
	variables := map[string]string{}
	for _, c := range job.Spec.Template.Spec.Containers {
		for _, e := range c.Env {
			variables[e.Name] = e.Value
		}
	}
	run := Run{Kind: jobKind, Namespace: j.Namespace, Name: name, UID: string(job.UID)}
	return newFoundRun(j, run, func(parameter string) string { return variables[operation.EnvVar(parameter)] }), nil
}

func (w *Workflows) find(ctx context.Context, name string) (FoundRun, error) {
	wf, err := w.get(ctx, name)
	if err != nil {
		return FoundRun{}, kube.WrapAPIError(err, "get", "workflows.argoproj.io", w.namespace, name)
	}
	run := newFoundRun(w, Run{Kind: workflowKind, Namespace: w.namespace, Name: name, UID: string(wf.UID)}, func(parameter string) string {
		arguments := wf.Spec.Arguments
		if stored := wf.Status.StoredWorkflowSpec; stored != nil { // the stored spec also has the template's default values
			arguments = stored.Arguments
		}
		if p := arguments.GetParameterByName(parameter); p != nil && p.Value != nil {
			return p.Value.String()
		}
		return ""
	})
	// An automatic repair names its operation in a parameter. Any other Workflow runs the operation that has the name of
	// its WorkflowTemplate.
	if templateRef := wf.Spec.WorkflowTemplateRef; templateRef != nil {
		run.Operation = cmp.Or(run.Operation, operation.Name(templateRef.Name))
	}
	return run, nil
}

func newFoundRun(runner Runner, run Run, parameterValue func(parameter string) string) FoundRun {
	dryRun, _ := strconv.ParseBool(parameterValue(operation.ParamDryRun)) // the error is ignored, because a run with an invalid value fails by itself
	return FoundRun{
		Run:       run,
		Runner:    runner,
		Operation: operation.Name(parameterValue(operation.ParamOperation)),
		Network:   parameterValue(operation.ParamNetwork),
		DryRun:    dryRun,
	}
}
