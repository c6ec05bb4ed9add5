package step

import (
	"encoding"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/kelseyhightower/envconfig"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// Load fills spec, a pointer to a configuration struct, from the environment.
// Every problem is listed in the one error that it returns; a value is shown
// only where its type's own parser shows it.
func Load(spec any) error {
	var errs []error
	// envconfig.CheckDisallowed would refuse the variables of other steps in the same pod.
	fields(reflect.ValueOf(spec).Elem(), func(f reflect.StructField, v reflect.Value) {
		if err := fill(f, v); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", envKey(f), err))
		}
	})
	if err := errors.Join(errs...); err != nil {
		return fault.New(fault.Config, "bad configuration: %w", err)
	}
	return nil
}

// fill has envconfig read one field: of several it would tell only the first problem.
func fill(f reflect.StructField, v reflect.Value) error {
	prefix := Prefix
	switch text, set := os.LookupEnv(envKey(f)); {
	// An empty variable counts as unset, except for the number of validators: there an
	// empty workflow parameter is a mistake.
	case text != "" || set && f.Type == reflect.TypeFor[Validators]():
		if err := check(v, text); err != nil {
			return err
		}
	case f.Tag.Get("required") == "true":
		return fmt.Errorf("is required: %s", f.Tag.Get("desc"))
	default:
		prefix = "=" // no variable's name has it, so envconfig takes the default and parses nothing empty
	}
	alone := reflect.New(reflect.StructOf([]reflect.StructField{{Name: f.Name, Type: f.Type, Tag: f.Tag}}))
	err := envconfig.Process(prefix, alone.Interface())
	v.Set(alone.Elem().Field(0))
	if v.Kind() == reflect.String {
		v.SetString(operation.RestoreTags(v.String()))
	}
	return err
}

// check refuses a text in words of its own: envconfig's would quote the value.
func check(v reflect.Value, s string) error {
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(s))
	}
	switch v.Interface().(type) {
	case time.Duration:
		d, err := time.ParseDuration(s)
		if err != nil || d < 0 {
			return errors.New("must be a duration such as 30s or 5m")
		}
		return nil
	case bool:
		if _, err := strconv.ParseBool(s); err != nil {
			return errors.New("must be true or false")
		}
	case int, int32, int64:
		// envconfig would take a leading zero for an octal number.
		_, err := strconv.ParseInt(s, 10, 32)
		if digits := strings.TrimLeft(s, "+-"); err != nil || (len(digits) > 1 && digits[0] == '0') {
			return errors.New("must be a whole number")
		}
	}
	return nil
}

// fields visits the settable leaf fields of a configuration struct.
func fields(v reflect.Value, visit func(reflect.StructField, reflect.Value)) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if f.Anonymous {
			fields(v.Field(i), visit)
			continue
		}
		if f.Tag.Get("ignored") != "true" {
			visit(f, v.Field(i))
		}
	}
}

// envKey is the variable of a field, by envconfig's rule.
func envKey(f reflect.StructField) string {
	if k := f.Tag.Get("envconfig"); k != "" {
		return Prefix + "_" + k
	}
	name := f.Name
	if f.Tag.Get("split_words") == "true" {
		var b strings.Builder
		for i, r := range name {
			lower := i > 0 && name[i-1] >= 'a' && name[i-1] <= 'z'
			if lower && r >= 'A' && r <= 'Z' {
				b.WriteByte('_')
			}
			b.WriteRune(r)
		}
		name = b.String()
	}
	return Prefix + "_" + strings.ToUpper(name)
}
