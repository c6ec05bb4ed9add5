package main

import (
	"fmt"
	"go/doc/comment"
	"go/parser"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps"
)

// processVariables are read by the binary before a step's configuration, so no step's help lists them.
var processVariables = [][]string{
	{"`ROLLCALL_OUT`", "string", "", "directory for the step's outputs, one file each; if empty, none are written"},
	{"`ROLLCALL_ORDER`", "names", "", "steps whose containers share `ROLLCALL_OUT`; each waits for the previous step, and is skipped if that failed"},
	{"`ROLLCALL_SPOOL`", "string", "", "directory for a copy of the log, which the container `main` of a workflow's pod prints as text"},
	{"`ROLLCALL_LOG_LEVEL`", "string", "`info`", "debug, info, warn or error"},
	{"`ROLLCALL_TERMINATION_LOG`", "string", "`/dev/termination-log`", "file for the termination message, if it exists"},
	{"`KUBECONFIG`", "string", "", "the cluster to use outside a pod"},
}

// variableRow matches a row of the table in a step's help: variable, type, default and meaning.
var variableRow = regexp.MustCompile(`(?m)^(` + step.EnvPrefix + `_\w+) {2,}(\S+) {2,}(.+?) {2,}(.*)$`)

func writeSteps(p *page, repo fs.FS) error {
	p.paragraph("# Steps")
	p.paragraph("Each step is a command of the `rollcall` image (`command: [stake]`) and of the binary (`rollcall stake`). " +
		"It takes no arguments, and reads environment variables. It writes JSON logs to standard error, tables to standard output, " +
		"and one JSON object to the pod's termination message. See also the [exit codes](exit-codes.md).")
	p.paragraph("Two steps run alone as a Job: `kubectl create job NAME --from=cronjob/verify` runs `verify-consensus`, and `--from=cronjob/reconcile` " +
		"runs `reconcile`. The steps of an operation share the lock that `acquire-lock` has taken, so [run the whole operation](../guides/run-operations.md#as-a-job).")
	var index [][]string
	variables := make([][][]string, len(steps.All))
	users := map[string]int{}
	for i, s := range steps.All {
		index = append(index, []string{link("", s.Name()), plain(s.Summary())})
		var err error
		if variables[i], err = variablesOf(s); err != nil {
			return err
		}
		for _, row := range variables[i] {
			users[tableRow(row)]++
		}
	}
	p.table(index, "step", "purpose")

	shared := func(row []string) bool { return users[tableRow(row)] == len(steps.All) }
	common := slices.DeleteFunc(slices.Clone(variables[0]), func(row []string) bool { return !shared(row) })
	p.paragraph("## Shared variables")
	p.table(slices.Concat(common, processVariables), "variable", "type", "default", "meaning")
	p.paragraph("An empty variable counts as unset, except that an empty `ROLLCALL_VALIDATORS` is an error. " +
		"A step reports all configuration errors together, with exit code 2, before it contacts the cluster. " +
		"`run` also reads the variables of the steps that it runs.")

	for i, s := range steps.All {
		description, err := packageComment(repo, "steps/"+strings.ReplaceAll(s.Name(), "-", ""))
		if err != nil {
			return err
		}
		p.paragraph("## " + s.Name())
		p.paragraph(description)
		p.table(slices.DeleteFunc(variables[i], shared), "variable", "type", "default", "meaning")
	}
	return nil
}

func variablesOf(s step.Step) ([][]string, error) {
	var help strings.Builder
	if err := s.Help(&help); err != nil {
		return nil, err
	}
	var rows [][]string
	for _, m := range variableRow.FindAllStringSubmatch(help.String(), -1) {
		value := code(m[3])
		switch m[3] {
		case "-":
			value = ""
		case "(required)":
			value = "required"
		}
		rows = append(rows, []string{code(m[1]), m[2], value, plain(m[4])})
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("the help of %s has no table of variables", s.Name())
	}
	return rows, nil
}

// packageOpening is the start of a package comment, which the reference replaces with "This step".
var packageOpening = regexp.MustCompile(`^Package \w+ (is the step that |implements the \S+ step, which )?`)

// packageComment returns the comment of the package in dir as Markdown.
func packageComment(repo fs.FS, dir string) (string, error) {
	names, err := fs.Glob(repo, dir+"/*.go")
	if err != nil {
		return "", err
	}
	for _, name := range names {
		source, err := fs.ReadFile(repo, name)
		if err != nil {
			return "", err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			return "", err
		}
		if file.Doc != nil && !strings.HasSuffix(name, "_test.go") {
			text := packageOpening.ReplaceAllString(file.Doc.Text(), "This step ")
			return string(new(comment.Printer).Markdown(new(comment.Parser).Parse(text))), nil
		}
	}
	return "", fmt.Errorf("%s has no package comment", dir)
}
