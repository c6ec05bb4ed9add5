package inputs

import (
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// This file finds the parameters of an Argo Workflow that were submitted, but that no template reads, such as a
// misspelled name. Each of Rollcall's operations has a WorkflowTemplate of the same name, and package operation defines
// its parameters.

// parametersOf returns the parameters of one of Rollcall's WorkflowTemplates, and nil for any other name.
func parametersOf(template string) (names []string) {
	all := operation.AllWithTemplates()
	if i := slices.IndexFunc(all, func(op operation.Operation) bool { return string(op.Name) == template }); i >= 0 {
		for _, p := range all[i].Parameters() {
			names = append(names, p.Name)
		}
	}
	for _, p := range operation.BackupParameters[template] {
		names = append(names, p.Name)
	}
	return names
}

// maxQuotedName bounds a submitted name in an error.
const maxQuotedName = 40

// templateName returns the name of Rollcall's WorkflowTemplate that the Workflow runs. It is empty for a user's own
// workflow. The parameters of such a workflow cannot be checked fully, because they might be meant for templates that
// Argo has not resolved yet.
func (w *workflow) templateName() string {
	ref := w.Spec.TemplateRef
	if ref == nil || ref.ClusterScope || len(w.Spec.Templates) > 0 || len(w.Spec.Hooks) > 0 {
		return ""
	}
	if parametersOf(ref.Name) == nil {
		return ""
	}
	return ref.Name
}

// knownParameters returns the parameters of the Workflow's template. These are:
//   - Every parameter that package operation defines for the operation. Rollcall's own clients submit them all, even if
//     the installed WorkflowTemplate is older or patched, and lacks some.
//   - Any other parameter that the installed WorkflowTemplate declares and reads.
func (w *workflow) knownParameters() (names []string) {
	names = parametersOf(w.templateName())
	if w.Status.Stored == nil {
		return names
	}
	for _, p := range w.Status.Stored.Arguments.Parameters {
		if slices.Contains(w.referencedParameters, p.Name) && !slices.Contains(names, p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// unknownParameters returns the submitted parameters that the run must refuse. For a user's own workflow, it returns
// only those that no template reads, and that are a request for a dry run or the parameter of a called template. dryRun
// is true if the run is a dry run anyway.
func (w *workflow) unknownParameters(dryRun bool) (names []string) {
	known, isUserWorkflow := w.knownParameters(), w.templateName() == ""
	for _, p := range w.Spec.Arguments.Parameters {
		if slices.Contains(known, p.Name) || slices.Contains(w.referencedParameters, p.Name) {
			continue
		}
		ignoredDryRun := !dryRun && p.isMisspelledDryRun()
		notPassed := slices.ContainsFunc(w.calls, func(c call) bool { return slices.Contains(parametersOf(c.workflowTemplate), p.Name) })
		if !isUserWorkflow || ignoredDryRun || notPassed {
			names = append(names, p.Name)
		}
	}
	return names
}

func (p parameter) isMisspelledDryRun() bool {
	value := strings.Trim(string(p.Value), `"`)
	enabled, err := strconv.ParseBool(value)
	disabled := value == "" || err == nil && !enabled
	return !disabled && p.Name != operation.ParamDryRun && resemblesDryRun(p.Name)
}

// unknownParametersError returns the error for unknown parameters.
func (w *workflow) unknownParametersError(unknown []string) error {
	template, known := w.templateName(), w.knownParameters()
	if template == "" && slices.ContainsFunc(w.calls, func(c call) bool { return slices.Contains(parametersOf(c.workflowTemplate), unknown[0]) }) {
		return fault.New(fault.Config, "the workflow's parameter %s does not reach Rollcall's template; this step has changed nothing", quote(unknown[0])).
			WithAdvice("pass it in the arguments of the step, or remove it")
	}
	if template == "" {
		return fault.New(fault.Config, "unknown parameter %s; this step has changed nothing", quote(unknown[0])).
			Because("no template of the workflow reads it, and the nearest known parameter is %s", operation.ParamDryRun).
			WithAdvice("rename it to %s, or remove it", operation.ParamDryRun)
	}
	var problems []string
	for _, name := range unknown {
		problems = append(problems, describeUnknownParameter(name, known))
	}
	return fault.New(fault.Config, "%s; nothing was changed", strings.Join(problems, ", ")).
		WithAdvice("submit again with the parameters of WorkflowTemplate %s: %s", template, strings.Join(known, ", "))
}

func describeUnknownParameter(name string, known []string) string {
	problem := "unknown parameter " + quote(name)
	if len(known) == 0 {
		return problem
	}
	if meansDryRun(name) && !slices.Contains(known, operation.ParamDryRun) {
		return problem + " (this template has no dry run)"
	}
	return problem + " (the nearest known parameter is " + closestKnownName(name, known) + ")"
}

func quote(name string) string { return strconv.Quote(fault.Truncate(name, maxQuotedName)) }
