package inputs

import (
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// backupTemplates are the WorkflowTemplates that are not in the table of operations.
var backupTemplates = []string{"backup-state", "restore-state"}

// maxQuotedName bounds a submitted name in an error.
const maxQuotedName = 40

// template returns the name of Rollcall's WorkflowTemplate that the Workflow runs. It is empty for a user's own
// workflow, whose parameters may be meant for templates that Argo has not resolved yet.
func (w *workflow) template() string {
	ref := w.Spec.TemplateRef
	if ref == nil || ref.ClusterScope || len(w.Spec.Templates) > 0 || len(w.Spec.Hooks) > 0 {
		return ""
	}
	_, inTable := tableEntry(ref.Name)
	if !inTable && !slices.Contains(backupTemplates, ref.Name) {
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

// known returns the parameters of the Workflow's template. The table has those that the plugin and the watcher
// submit, even if the installed template is older or patched. The installed template may add others.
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

// unknown returns the submitted parameters that the run must refuse. In a user's own workflow, that is
// only a request for a dry run that would have no effect.
func (w *workflow) unknown(dryRun bool) (names []string) {
	known, custom := w.known(), w.template() == ""
	for _, p := range w.Spec.Arguments.Parameters {
		if slices.Contains(known, p.Name) || slices.Contains(w.references, p.Name) || w.isFlagOfCommand(p.Name) {
			continue
		}
		ignoredDryRun := !dryRun && p.isMisspelledDryRun()
		if !custom || ignoredDryRun {
			names = append(names, p.Name)
		}
	}
	return names
}

// isFlagOfCommand reports whether the plugin's command for the template has a parameter as a flag. The command
// scale submits the flags of scale-down with a scale-up too.
func (w *workflow) isFlagOfCommand(name string) bool {
	op, found := operation.Find(w.template())
	return found && slices.ContainsFunc(operation.All, func(other operation.Operation) bool {
		return other.Command.Name == op.Command.Name && other.Accepts(name)
	})
}

func (p parameter) isMisspelledDryRun() bool {
	value := strings.Trim(string(p.Value), `"`)
	on, err := strconv.ParseBool(value)
	off := value == "" || err == nil && !on
	return !off && p.Name != operation.ParamDryRun && resemblesDryRun(p.Name)
}

// refusal returns the error for unknown parameters.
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
