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

// Found is a run that was submitted earlier, by any client.
type Found struct {
	Run
	Runner    Runner
	Operation operation.Name
	// Network is empty if the run defaults to the only ValidatorNetwork in its namespace.
	Network string
	DryRun  bool
}

// Find returns the run that ref names: job/NAME, workflow/NAME, or NAME for either kind.
func Find(ctx context.Context, workflows *Workflows, jobs Jobs, ref string) (Found, error) {
	kinds, name := []string{jobKind, workflowKind}, ref
	if kind, rest, qualified := strings.Cut(ref, "/"); qualified {
		kind = strings.ToLower(kind)
		if !slices.Contains(kinds, kind) {
			return Found{}, fault.New(fault.Config, "%q is not a kind of run", kind).Hint("specify job/NAME or workflow/NAME")
		}
		kinds, name = []string{kind}, rest
	}
	find := map[string]func(context.Context, string) (Found, error){jobKind: jobs.find, workflowKind: workflows.find}
	for _, kind := range kinds {
		f, err := find[kind](ctx, name)
		if apierrors.IsNotFound(err) {
			continue
		}
		if _, known := operation.Find(f.Operation); err == nil && !known {
			err = fault.New(fault.Config, "%s does not run an operation of Rollcall", f.Run).Hint("%s", f.Inspect())
		}
		return f, err
	}
	return Found{}, fault.New(fault.Config, "run %s does not exist in namespace %s", ref, jobs.Namespace).
		Hint("a run is deleted a day after it ends; find its result with %s", remedy.History())
}

func (j Jobs) find(ctx context.Context, name string) (Found, error) {
	job, err := j.Kube.BatchV1().Jobs(j.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return Found{}, kube.Explain(err, "get", "jobs.batch", j.Namespace, name)
	}
	variables := map[string]string{}
	for _, c := range job.Spec.Template.Spec.Containers {
		for _, e := range c.Env {
			variables[e.Name] = e.Value
		}
	}
	run := Run{Kind: jobKind, Namespace: j.Namespace, Name: name, UID: string(job.UID)}
	return found(j, run, func(parameter string) string { return variables[operation.Variable(parameter)] }), nil
}

func (c *Workflows) find(ctx context.Context, name string) (Found, error) {
	w, err := c.get(ctx, name)
	if err != nil {
		return Found{}, kube.Explain(err, "get", "workflows.argoproj.io", c.namespace, name)
	}
	f := found(c, Run{Kind: workflowKind, Namespace: c.namespace, Name: name, UID: string(w.UID)}, func(parameter string) string {
		arguments := w.Spec.Arguments
		if stored := w.Status.StoredWorkflowSpec; stored != nil { // it also has the template's defaults
			arguments = stored.Arguments
		}
		if p := arguments.GetParameterByName(parameter); p != nil && p.Value != nil {
			return p.Value.String()
		}
		return ""
	})
	if t := w.Spec.WorkflowTemplateRef; t != nil { // only a repair has the operation as a parameter
		f.Operation = cmp.Or(f.Operation, operation.Name(t.Name))
	}
	return f, nil
}

func found(by Runner, run Run, value func(parameter string) string) Found {
	dryRun, _ := strconv.ParseBool(value(operation.ParamDryRun)) // a run with an invalid value fails
	return Found{
		Run:       run,
		Runner:    by,
		Operation: operation.Name(value(operation.ParamOperation)),
		Network:   value(operation.ParamNetwork),
		DryRun:    dryRun,
	}
}
