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

// OperationValue is the name of the submitted Workflow's operation, in YAML.
func (w workflow) OperationValue() string {
	if w.IsRepair() {
		return `"{{workflow.parameters.operation}}"`
	}
	return string(w.Name)
}

// Entrypoint is the name of the template that a submitted Workflow runs.
func (w workflow) Entrypoint() string {
	if w.WaitsForHeight {
		return string(w.Name)
	}
	return "submit"
}

// stepsTemplate is the data of an Argo template whose pod runs steps.
type stepsTemplate struct {
	Name, Description string
	Inputs            []operation.Parameter
	Pod               argoPod
	Steps             []string // each has a container
	Env               []variable
	Volumes           []volume
	Outputs           []string // of a step, in addition to the result
	DeadlineSeconds   int
	WaitsForHeight    bool
}

// argoPod is what differs between the settings of Argo's pods.
type argoPod struct{ ServiceAccount, Label string }

// volume is mounted at /Name. Source is YAML.
type volume struct {
	Name, Source string
	IsReadOnly   bool
}

// input returns a reference to a template's input, in YAML.
func input(name string) string { return `"{{inputs.parameters.` + name + `}}"` }

// Run is the template that runs the operation.
func (w workflow) Run() stepsTemplate {
	t := stepsTemplate{
		Name: string(w.Name), Description: "Runs the steps in order. Each reads the current state first, so a retry repeats all of them.",
		Inputs: w.Parameters(), Pod: argoPod{"rollcall", string(w.Name)}, Steps: []string{runStep},
		Env:             []variable{{operation.EnvVar(operation.ParamOperation), string(w.Name)}},
		DeadlineSeconds: deadlineSeconds(w.Operation), WaitsForHeight: w.WaitsForHeight,
	}
	switch {
	case w.IsRepair():
		t.Env = []variable{{"ROLLCALL_LOCK_WAIT", "0s"}, {"ROLLCALL_REPAIR", `"true"`}}
	case w.WaitsForHeight:
		t.Name = runStep
	case w.ContainerPerStep:
		t.Steps = w.StepNames()
	}
	for _, p := range t.Inputs {
		t.Env = append(t.Env, variable{p.EnvVar(), input(p.Name)})
	}
	return t
}

// FindMachines is the template that precedes the trial of an upgrade's image.
func (w workflow) FindMachines() stepsTemplate {
	const name = "find-machines"
	t := w.Run()
	t.Name, t.Description = name, "Lists the Kubernetes nodes that run validators; none if the chain has already halted."
	t.Steps, t.Outputs, t.DeadlineSeconds, t.WaitsForHeight = []string{name}, []string{"machines", "pod"}, day, false
	return t
}

// TrialPod has the settings of the pod that tries an upgrade's image.
func (w workflow) TrialPod() argoPod { return argoPod{runs.TryImageAccount, string(w.Name)} }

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

const day = 24 * 60 * 60

// deadlineSeconds is the activeDeadlineSeconds of an operation's Workflows and Jobs.
func deadlineSeconds(o operation.Operation) int {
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
