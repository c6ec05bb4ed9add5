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

// Load fills spec, a pointer to a configuration struct, from the environment. The error lists every problem. It quotes
// a value only if the parser of the field's type does.
func Load(spec any) error {
	var errs []error
	// envconfig.CheckDisallowed would refuse the variables of other steps in the same pod.
	visitFields(reflect.ValueOf(spec).Elem(), func(f reflect.StructField, v reflect.Value) {
		if err := loadField(f, v); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", envKey(f), err))
		}
	})
	if err := errors.Join(errs...); err != nil {
		return fault.New(fault.Config, "bad configuration: %w", err)
	}
	return nil
}

// loadField reads one field with envconfig. Given the whole struct, envconfig would report only the first problem.
func loadField(f reflect.StructField, v reflect.Value) error {
	prefix := Prefix
	switch text, set := os.LookupEnv(envKey(f)); {
	// An empty variable counts as unset, except for the number of validators: there an
	// empty workflow parameter is a mistake.
	case text != "" || set && f.Type == reflect.TypeFor[Validators]():
		if err := validateText(v, text); err != nil {
			return err
		}
	case f.Tag.Get("required") == "true":
		return fmt.Errorf("is required: %s", f.Tag.Get("desc"))
	default:
		prefix = "=" // matches no variable, so envconfig uses the default and does not parse an empty value
	}
	singleField := reflect.New(reflect.StructOf([]reflect.StructField{{Name: f.Name, Type: f.Type, Tag: f.Tag}}))
	err := envconfig.Process(prefix, singleField.Interface())
	v.Set(singleField.Elem().Field(0))
	if v.Kind() == reflect.String {
		v.SetString(operation.RestoreTags(v.String()))
	}
	return err
}

// validateText checks that a text is valid for a field's type. It replaces envconfig's errors, which would quote the
// value. It also sets a field that implements encoding.TextUnmarshaler.
func validateText(v reflect.Value, s string) error {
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

// visitFields calls visit for each settable leaf field of a configuration struct.
func visitFields(v reflect.Value, visit func(reflect.StructField, reflect.Value)) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if f.Anonymous {
			visitFields(v.Field(i), visit)
			continue
		}
		if f.Tag.Get("ignored") != "true" {
			visit(f, v.Field(i))
		}
	}
}

// envKey returns the environment variable of a field, by envconfig's naming rule.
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
