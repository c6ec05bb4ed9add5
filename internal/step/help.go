package step

import (
	"fmt"
	"io"
	"reflect"
	"text/tabwriter"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// Help implements Step.
func (d Definition[C]) Help(w io.Writer) error {
	fmt.Fprintf(w, "%s: %s\n\n%s takes no arguments. It reads its configuration from these environment variables.\n\n", d.name, d.summary, d.name)
	var config C
	if err := WriteVariables(w, &config); err != nil {
		return err
	}
	fmt.Fprintln(w, "\nExit codes:")
	table := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	for _, exit := range fault.Codes {
		fmt.Fprintf(table, "  %d\t%s\t%s\n", int(exit.Code), exit.Name, exit.Meaning)
	}
	return table.Flush()
}

// WriteVariables writes the table of a configuration's variables.
func WriteVariables(w io.Writer, config any) error {
	table := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(table, "VARIABLE\tTYPE\tDEFAULT\tMEANING")
	visitFields(reflect.ValueOf(config).Elem(), func(field reflect.StructField, _ reflect.Value) {
		defaultText := field.Tag.Get("default")
		if defaultText == "" {
			defaultText = "-"
			if field.Tag.Get("required") == "true" {
				defaultText = "(required)"
			}
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", envKey(field), typeName(field.Type), defaultText, field.Tag.Get("desc"))
	})
	return table.Flush()
}

func typeName(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[time.Duration](), reflect.TypeFor[WaitLimit]():
		return "duration"
	case reflect.TypeFor[ValidatorCount]():
		return "number"
	case reflect.TypeFor[operation.RestartLimit]():
		return "number|auto"
	case reflect.TypeFor[Operation]():
		return "word"
	case reflect.TypeFor[Names]():
		return "names"
	case reflect.TypeFor[SignedTx]():
		return "string"
	}
	return t.Kind().String()
}
