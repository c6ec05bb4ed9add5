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

// Assign fills config, a pointer to a step's configuration, from a run's parameters and the
// fields' defaults. It is Load for a step that runs in the plugin, and ignores the environment.
func Assign(config any, parameters operation.Values) error {
	variables := map[string]string{}
	for name, value := range parameters {
		variables[operation.Variable(name)] = value
	}
	var errs []error
	visitFields(reflect.ValueOf(config).Elem(), func(f reflect.StructField, v reflect.Value) {
		if text := cmp.Or(variables[envKey(f)], f.Tag.Get("default")); text != "" {
			if err := assign(v, text); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", envKey(f), err))
			}
		}
	})
	if err := errors.Join(errs...); err != nil {
		return fault.New(fault.Config, "bad configuration: %w", err)
	}
	return nil
}

func assign(v reflect.Value, text string) error {
	err := validateText(v, text)
	if err != nil {
		return err
	}
	switch field := v.Addr().Interface().(type) {
	case encoding.TextUnmarshaler: // validateText has already set it
	case *string:
		*field = text
	case *bool:
		*field, err = strconv.ParseBool(text)
	case *time.Duration:
		*field, err = time.ParseDuration(text)
	case *int, *int32, *int64:
		var n int64
		n, err = strconv.ParseInt(text, 10, 64)
		v.SetInt(n)
	default:
		err = fmt.Errorf("type %s is not supported", v.Type())
	}
	return err
}
