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
	var c C
	if err := WriteVariables(w, &c); err != nil {
		return err
	}
	fmt.Fprintln(w, "\nExit codes:")
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	for _, e := range fault.Codes {
		fmt.Fprintf(t, "  %d\t%s\t%s\n", int(e.Code), e.Name, e.Meaning)
	}
	return t.Flush()
}

// WriteVariables writes the table of a configuration's variables.
func WriteVariables(w io.Writer, spec any) error {
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "VARIABLE\tTYPE\tDEFAULT\tMEANING")
	visitFields(reflect.ValueOf(spec).Elem(), func(f reflect.StructField, _ reflect.Value) {
		def := f.Tag.Get("default")
		if def == "" {
			def = "-"
			if f.Tag.Get("required") == "true" {
				def = "(required)"
			}
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", envKey(f), typeName(f.Type), def, f.Tag.Get("desc"))
	})
	return t.Flush()
}

func typeName(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[time.Duration](), reflect.TypeFor[Limit]():
		return "duration"
	case reflect.TypeFor[Validators]():
		return "number"
	case reflect.TypeFor[operation.AtOnce]():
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
