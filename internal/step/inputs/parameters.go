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

// backupTemplates are Rollcall's WorkflowTemplates that package operation does not define.
var backupTemplates = []string{"backup-state", "restore-state"}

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
	_, isOperation := operationOfTemplate(ref.Name)
	if !isOperation && !slices.Contains(backupTemplates, ref.Name) {
		return ""
	}
	return ref.Name
}

func operationOfTemplate(template string) (operation.Operation, bool) {
	if template == operation.RepairName {
		return operation.Repair(), true
	}
	return operation.Find(template)
}

// knownParameters returns the parameters of the Workflow's template. These are:
//   - Every parameter that package operation defines for the operation. Rollcall's own clients submit them all, even if
//     the installed WorkflowTemplate is older or patched, and lacks some.
//   - Any other parameter that the installed WorkflowTemplate declares and reads.
func (w *workflow) knownParameters() (names []string) {
	if op, found := operationOfTemplate(w.templateName()); found {
		for _, p := range op.Parameters() {
			names = append(names, p.Name)
		}
	}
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
// only a misspelled request for a dry run, which would otherwise be ignored. dryRun is true if the run is a dry run
// anyway.
func (w *workflow) unknownParameters(dryRun bool) (names []string) {
	known, isUserWorkflow := w.knownParameters(), w.templateName() == ""
	for _, p := range w.Spec.Arguments.Parameters {
		if slices.Contains(known, p.Name) || slices.Contains(w.referencedParameters, p.Name) || w.isFlagOfPluginCommand(p.Name) {
			continue
		}
		ignoredDryRun := !dryRun && p.isMisspelledDryRun()
		if !isUserWorkflow || ignoredDryRun {
			names = append(names, p.Name)
		}
	}
	return names
}

// isFlagOfPluginCommand reports whether a parameter is a flag of the kubectl plugin's command for this template. One command
// can serve several operations: for example, "scale" submits the flags of a scale-down also for a scale-up.
func (w *workflow) isFlagOfPluginCommand(name string) bool {
	op, found := operation.Find(w.templateName())
	return found && slices.ContainsFunc(operation.All, func(other operation.Operation) bool {
		return other.Command.Name == op.Command.Name && other.HasParameter(name)
	})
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
