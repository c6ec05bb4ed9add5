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
// workflow, whose parameters may be meant for templates that Argo has not resolved yet.
func (w *workflow) template() string {
	ref := w.Spec.TemplateRef
	if ref == nil || ref.ClusterScope || len(w.Spec.Templates) > 0 || len(w.Spec.Hooks) > 0 {
		return ""
	}
	_, isOperation := tableEntry(ref.Name)
	if !isOperation && !slices.Contains(backupTemplates, ref.Name) {
		return ""
	}
	return ref.Name
}

func tableEntry(template string) (operation.Operation, bool) {
	if template == operation.RepairName {
		return operation.Repair(), true
	}
	return operation.Find(template)
}

// knownParameters returns the parameters of the Workflow's template. It includes all that package operation defines,
// because Rollcall's own clients submit them even if the installed template is older or patched. The installed template
// may add other parameters.
func (w *workflow) known() (names []string) {
	if op, found := tableEntry(w.template()); found {
		for _, p := range op.Parameters() {
			names = append(names, p.Name)
		}
	}
	if w.Status.Stored == nil {
		return names
	}
	for _, p := range w.Status.Stored.Arguments.Parameters {
		if slices.Contains(w.references, p.Name) && !slices.Contains(names, p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// unknownParameters returns the submitted parameters that the run must refuse. For a user's own workflow, it returns
// only a misspelled request for a dry run, which would have no effect.
func (w *workflow) unknown(dryRun bool) (names []string) {
	known, isUserWorkflow := w.known(), w.template() == ""
	for _, p := range w.Spec.Arguments.Parameters {
		if slices.Contains(known, p.Name) || slices.Contains(w.references, p.Name) || w.isFlagOfCommand(p.Name) {
			continue
		}
		ignoredDryRun := !dryRun && p.isMisspelledDryRun()
		if !isUserWorkflow || ignoredDryRun {
			names = append(names, p.Name)
		}
	}
	return names
}

// isFlagOfCommand reports whether a parameter is a flag of the kubectl plugin's command for this template. One command
// can serve several operations: for example, "scale" submits the flags of a scale-down also for a scale-up.
func (w *workflow) isFlagOfCommand(name string) bool {
	op, found := operation.Find(w.template())
	return found && slices.ContainsFunc(operation.All, func(other operation.Operation) bool {
		return other.Command.Name == op.Command.Name && other.Accepts(name)
	})
}

func (p parameter) isMisspelledDryRun() bool {
	value := strings.Trim(string(p.Value), `"`)
	enabled, err := strconv.ParseBool(value)
	disabled := value == "" || err == nil && !enabled
	return !disabled && p.Name != operation.ParamDryRun && resemblesDryRun(p.Name)
}

// unknownParametersError returns the error for unknown parameters.
func (w *workflow) refusal(unknown []string) error {
	template, known := w.template(), w.known()
	if template == "" {
		return fault.New(fault.Config, "unknown parameter %s; this step has changed nothing", quote(unknown[0])).
			Because("no template of the workflow reads it, and the nearest known parameter is %s", operation.ParamDryRun).
			Hint("rename it to %s, or remove it", operation.ParamDryRun)
	}
	var problems []string
	for _, name := range unknown {
		problems = append(problems, describe(name, known))
	}
	return fault.New(fault.Config, "%s; nothing was changed", strings.Join(problems, ", ")).
		Hint("submit again with the parameters of WorkflowTemplate %s: %s", template, strings.Join(known, ", "))
}

func describe(name string, known []string) string {
	problem := "unknown parameter " + quote(name)
	if len(known) == 0 {
		return problem
	}
	if meansDryRun(name) && !slices.Contains(known, operation.ParamDryRun) {
		return problem + " (this template has no dry run)"
	}
	return problem + " (the nearest known parameter is " + nearest(name, known) + ")"
}

func quote(name string) string { return strconv.Quote(fault.Clip(name, maxQuotedName)) }
