package main

import (
	"strings"

	"github.com/rollcall-dev/rollcall/internal/step"
)

// job is a plain Job that runs one operation in one container.
type job struct {
	Operation step.Operation
	Image     string
	Values    []value
}

// cronJobs are the suspended CronJobs from which the plugin and kubectl create Jobs.
var cronJobs = []job{
	{Operation: step.ScaleUp, Image: "rollcall"},
	{Operation: step.ScaleDown, Image: "rollcall"},
	{Operation: step.Remove, Image: "rollcall"},
	{Operation: step.Replace, Image: "rollcall"},
	{Operation: step.Roll, Image: "rollcall", Values: []value{{"NO_ROLLBACK", `"false"`}}},
	{Operation: step.Upgrade, Image: "rollcall"},
}

// helmHook removes a release's validator from consensus before Helm uninstalls the release.
var helmHook = job{
	Operation: step.Remove,
	Image:     `"{{ .Values.rollcallImage }}"`,
	Values:    []value{{"NAMES", `"{{ .Release.Name }}"`}, {"USER", "helm"}, {"REASON", "helm uninstall"}},
}

// Spec returns the Job's spec as YAML, indented by the given number of spaces.
func (j job) Spec(indent int) (string, error) {
	var spec, indented strings.Builder
	if err := forms.ExecuteTemplate(&spec, "job-spec.yaml", j); err != nil {
		return "", err
	}
	for line := range strings.Lines(spec.String()) {
		indented.WriteString(strings.Repeat(" ", indent) + line)
	}
	return indented.String(), nil
}
