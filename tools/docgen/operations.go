package main

import (
	"io/fs"
	"reflect"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

func writeOperations(p *page, _ fs.FS) error {
	p.paragraph("# Operations")
	p.paragraph("Each operation has a plugin command, a WorkflowTemplate and a [CronJob](../guides/run-operations.md#as-a-job). " +
		"Set a value with the plugin's flag, with `argo submit -p`, or with the Job's variable. " +
		"In a workflow parameter, write `$$` for a dollar sign, because Kubernetes expands `$(NAME)`.")
	p.paragraph("A Workflow that has ended has the output parameter `result`, which `argo get` prints: `succeeded`, or the cause of the failure. " +
		"After a success, the parameter `proof` states in one sentence what the run has verified. " +
		"`argo logs` and `argo submit --log` print the plan, the progress, and the proof or the cause. " +
		"Without the parameter `user`, the run's user is the creator that Argo has recorded, or else `Argo`.")
	var index [][]string
	for _, o := range operation.Submittable() {
		index = append(index, []string{link("", string(o.Name)), link("cli.md", o.Command.Name), plain(o.Title)})
	}
	p.table(index, "operation", "command", "purpose")

	first := operation.All[0]
	shared := slices.DeleteFunc(first.Parameters(), func(candidate operation.Parameter) bool {
		return slices.ContainsFunc(first.OwnParameters, func(own operation.Parameter) bool { return own.Name == candidate.Name })
	})
	p.paragraph("## Shared parameters")
	p.paragraph("Every operation has these, unless its own table redefines one.")
	writeParameters(p, first, shared)

	for _, o := range operation.Submittable() {
		p.paragraph("## " + string(o.Name))
		p.paragraph(plain(o.Description))
		writeParameters(p, o, slices.DeleteFunc(o.Parameters(), func(candidate operation.Parameter) bool {
			return slices.ContainsFunc(shared, func(s operation.Parameter) bool { return reflect.DeepEqual(s, candidate) })
		}))
		var steps [][]string
		for _, s := range o.Steps {
			steps = append(steps, []string{link("steps.md", s.Name), plain(s.Summary)})
		}
		p.table(steps, "step", "purpose")
	}

	repair := operation.Repair()
	p.paragraph("## " + string(repair.Name))
	p.paragraph(plain(repair.Description))
	writeParameters(p, repair, repair.Parameters())
	return nil
}

func writeParameters(p *page, o operation.Operation, parameters []operation.Parameter) {
	var rows [][]string
	for _, parameter := range parameters {
		flags, value, meaning := code(o.Flags(parameter)...), code(parameter.Default), []string{plain(parameter.Description)}
		if parameter.Name == o.Command.Argument {
			flags = "argument"
		}
		if parameter.Required {
			value = "required"
		}
		for _, c := range parameter.Choices {
			meaning = append(meaning, code(c.Value)+": "+plain(c.Description))
		}
		rows = append(rows, []string{flags, code(parameter.Name), code(parameter.EnvVar()), value, strings.Join(meaning, " ")})
	}
	p.table(rows, "flag", "parameter", "variable", "default", "meaning")
}
