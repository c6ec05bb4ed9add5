package inputs

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Argo drops an argument for which the called template has no input. This file finds such arguments in a user's Workflow.

// call is a step, a task or a hook with a templateRef.
type call struct {
	workflowTemplate, template string
	arguments                  []string
}

// callsIn returns the calls in any part of a decoded Workflow, including the templates that its status stores.
func callsIn(part any) (calls []call) {
	switch part := part.(type) {
	case []any:
		for _, item := range part {
			calls = append(calls, callsIn(item)...)
		}
	case map[string]any:
		if ref, isCall, _ := unstructured.NestedMap(part, "templateRef"); isCall && ref["clusterScope"] != true {
			found := call{}
			found.workflowTemplate, _ = ref["name"].(string)
			found.template, _ = ref["template"].(string)
			parameters, _, _ := unstructured.NestedSlice(part, "arguments", "parameters")
			for _, p := range parameters {
				parameter, _ := p.(map[string]any)
				name, _ := parameter["name"].(string)
				found.arguments = append(found.arguments, name)
			}
			calls = append(calls, found)
		}
		for _, key := range slices.Sorted(maps.Keys(part)) {
			calls = append(calls, callsIn(part[key])...)
		}
	}
	return calls
}

// checkCalls returns an error for an argument that one of Rollcall's templates would ignore. It checks all calls, so that a
// pipeline fails at its preview, and not after its approval.
func (w *workflow) checkCalls() error {
	for _, c := range w.calls {
		known := parametersOf(c.workflowTemplate)
		if len(known) == 0 || c.template != c.workflowTemplate {
			continue
		}
		var problems []string
		for _, name := range c.arguments {
			if !slices.Contains(known, name) {
				problems = append(problems, describeUnknownParameter(name, known))
			}
		}
		if len(problems) > 0 {
			return fault.New(fault.Config, "a call of the template %s has the %s; this step has changed nothing", c.template, strings.Join(problems, ", and the ")).
				WithAdvice("pass only its parameters: %s", strings.Join(known, ", "))
		}
	}
	return nil
}
