package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/cli-runtime/pkg/printers"
	"sigs.k8s.io/yaml"
)

// result is what a command prints. Scripts rely on its JSON form, which must therefore stay compatible.
type result interface {
	writeText(w io.Writer) error
}

// The values of --output. Without the flag a result is printed as text.
const (
	formatJSON     = "json"
	formatYAML     = "yaml"
	formatWide     = "wide"
	formatJSONPath = "jsonpath=" // followed by a template
)

// outputFlag is the value of the flag --output. It prints results in the selected format.
type outputFlag struct {
	format   string
	allowed  []string
	jsonPath *printers.JSONPathPrinter // nil for any other format
	// submittedRun is the Workflow or Job that the command has submitted; it is printed with an error. It points to the zero value before the
	// submission, and is nil for a command that never submits anything.
	submittedRun *runResult
}

// addOutputFlag adds --output, which accepts json, yaml and the extra formats.
func addOutputFlag(cmd *cobra.Command, extra ...string) *outputFlag {
	o := &outputFlag{allowed: append([]string{formatJSON, formatYAML}, extra...)}
	cmd.Flags().VarP(o, "output", "o", "output format, one of: "+o.describeFormats())
	completeFlag(cmd, "output", cobra.FixedCompletions(o.allowed, cobra.ShellCompDirectiveNoFileComp))
	return o
}

// addRunOutputFlag is like addOutputFlag, for a command that plans an operation or submits it as a Workflow or Job.
func addRunOutputFlag(cmd *cobra.Command) *outputFlag {
	o := addOutputFlag(cmd)
	o.submittedRun = &runResult{}
	return o
}

// String implements pflag.Value.
func (o *outputFlag) String() string { return o.format }

// Type implements pflag.Value.
func (o *outputFlag) Type() string { return "string" }

// Set implements pflag.Value.
func (o *outputFlag) Set(format string) error {
	o.jsonPath = nil
	if template, found := strings.CutPrefix(format, formatJSONPath); found {
		printer, err := printers.NewJSONPathPrinter(template)
		if err != nil {
			return err
		}
		printer.AllowMissingKeys(true) // as in kubectl get
		o.jsonPath = printer
	} else if format != "" && !slices.Contains(o.allowed, format) {
		return fmt.Errorf("allowed formats are %s", o.describeFormats())
	}
	o.format = format
	return nil
}

func (o *outputFlag) describeFormats() string {
	return strings.Join(o.allowed, ", ") + ", " + formatJSONPath + "TEMPLATE"
}

// isStructured reports whether the format is JSON, YAML or a JSONPath template. Standard output is then reserved for that one document.
func (o *outputFlag) isStructured() bool {
	return o.format == formatJSON || o.format == formatYAML || o.jsonPath != nil
}

// progressWriter returns where a command writes text other than its result.
func (o *outputFlag) progressWriter(cmd *cobra.Command) io.Writer {
	if o.isStructured() {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// print writes a result in the selected format.
func (o *outputFlag) print(w io.Writer, r result) error {
	if o.isStructured() {
		return o.encode(w, r)
	}
	return r.writeText(w)
}

// encode writes a value in the structured format.
func (o *outputFlag) encode(w io.Writer, value any) error {
	if o.jsonPath != nil {
		text, err := json.Marshal(value)
		if err != nil {
			return err
		}
		var object unstructured.Unstructured
		if err := kjson.Unmarshal(text, &object.Object); err != nil { // keeps integers, which a float would print with an exponent
			return err
		}
		return o.jsonPath.PrintObj(&object, w)
	}
	if o.format == formatJSON {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(value)
	}
	text, err := yaml.Marshal(value)
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	return err
}

// newTable returns a writer that aligns tab-separated columns. The caller flushes it.
func newTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 2, 4, 2, ' ', 0) }

// optionalColumn returns a table cell with its leading tab, or an empty string if the column is not shown.
func optionalColumn(shown bool, text string) string {
	if !shown {
		return ""
	}
	return "\t" + text
}

// orEmpty makes a nil slice encode as [] and not as null.
func orEmpty[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

const verboseFlag = "verbose"

// isVerbose reports whether the user has asked for everything that a command knows.
func isVerbose(cmd *cobra.Command) bool {
	verbose, _ := cmd.Flags().GetBool(verboseFlag) // the root command defines the flag
	return verbose
}
