package main

import (
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

// workflow is the data of an operation's WorkflowTemplate.
type workflow struct{ operation.Operation }

// IsRepair reports whether a parameter selects the operation.
func (w workflow) IsRepair() bool { return w.Name == operation.RepairName }

// OperationValue is the name of the operation that the steps run, in YAML.
func (w workflow) OperationValue() string {
	if w.IsRepair() {
		return `"{{workflow.parameters.operation}}"`
	}
	return string(w.Name)
}

// SharesOutput reports whether another container or template reads a step's outputs.
func (w workflow) SharesOutput() bool { return w.ContainerPerStep || w.WaitsForHeight }

// Main is the name of the template that runs the steps.
func (w workflow) Main() string {
	if w.WaitsForHeight {
		return runStep
	}
	return string(w.Name)
}

// OneContainer is the name of the alternative to a main template with a container for each step.
func (workflow) OneContainer() string { return runs.OneContainerTemplate }

// Containers are the steps that have a container in the main template.
func (w workflow) Containers() []string {
	if w.ContainerPerStep {
		return w.StepNames()
	}
	return []string{runStep}
}

// RequiredArguments are the arguments that argo submit needs, with placeholders.
func (w workflow) RequiredArguments() (arguments string) {
	for _, p := range w.Parameters() {
		if !p.Required {
			continue
		}
		placeholder := strings.ToUpper(p.Name)
		if p.Name == w.Command.Argument {
			placeholder = strings.Replace(w.Command.ArgsUsage, "...", ",...", 1)
		}
		arguments += " -p " + p.Name + "=" + placeholder
	}
	return arguments
}

// deadlineSeconds is the activeDeadlineSeconds of an operation's Workflows and Jobs.
func deadlineSeconds(o operation.Operation) int {
	const day = 24 * 60 * 60
	if o.WaitsForHeight {
		return 365 * day
	}
	return day
}

// yamlDefault returns a parameter's default as a YAML string.
func yamlDefault(p operation.Parameter) string {
	if p.Kind == operation.Duration && p.Default != "" {
		return p.Default
	}
	return strconv.Quote(p.Default)
}

// yamlEnum returns a parameter's allowed values as a YAML list; empty if any value is allowed.
func yamlEnum(p operation.Parameter) string {
	if p.Kind == operation.Boolean {
		return `["false", "true"]`
	}
	if len(p.Choices) == 0 {
		return ""
	}
	var values []string
	if !p.Required && p.Default == "" {
		values = append(values, `""`)
	}
	for _, c := range p.Choices {
		values = append(values, c.Value)
	}
	return "[" + strings.Join(values, ", ") + "]"
}

// yamlName quotes the name that YAML 1.1 would read as a boolean.
func yamlName(p operation.Parameter) string {
	if p.Name == operation.ParamYes {
		return `"` + p.Name + `"`
	}
	return p.Name
}
