package step

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// LoadFromParameters fills config, a pointer to a step's configuration, from a run's parameters and the fields'
// defaults. A step that runs in the kubectl plugin uses this function in place of LoadFromEnvironment.
func LoadFromParameters(config any, parameters operation.Values) error {
	variables := map[string]string{}
	for name, value := range parameters {
		variables[operation.EnvVar(name)] = value
	}
	var errs []error
	visitFields(reflect.ValueOf(config).Elem(), func(field reflect.StructField, fieldValue reflect.Value) {
		if text := cmp.Or(variables[envKey(field)], field.Tag.Get("default")); text != "" {
			if err := setField(fieldValue, text); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", envKey(field), err))
			}
		}
	})
	if err := errors.Join(errs...); err != nil {
		return fault.New(fault.Config, "bad configuration: %w", err)
	}
	return nil
}

// setField parses text, and stores the result in a field of a configuration.
func setField(fieldValue reflect.Value, text string) error {
	err := validateText(fieldValue, text)
	if err != nil {
		return err
	}
	switch field := fieldValue.Addr().Interface().(type) {
	case encoding.TextUnmarshaler: // validateText has called UnmarshalText, which has set the field
	case *string:
		*field = text
	case *bool:
		*field, err = strconv.ParseBool(text)
	case *time.Duration:
		*field, err = time.ParseDuration(text)
	case *int, *int32, *int64:
		var number int64
		number, err = strconv.ParseInt(text, 10, 64)
		fieldValue.SetInt(number)
	default:
		err = fmt.Errorf("type %s is not supported", fieldValue.Type())
	}
	return err
}
