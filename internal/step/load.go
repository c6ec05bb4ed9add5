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

// LoadFromEnvironment fills config, a pointer to a step's configuration struct, from the environment. The error lists
// every problem. Values can be secret, so the error does not quote them. The exception is a field whose type has an
// UnmarshalText method, which writes its own error.
func LoadFromEnvironment(config any) error {
	var errs []error
	// Unknown variables are not rejected with envconfig.CheckDisallowed, because they can belong to other steps in the
	// same pod.
	visitFields(reflect.ValueOf(config).Elem(), func(field reflect.StructField, value reflect.Value) {
		if err := loadField(field, value); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", envKey(field), err))
		}
	})
	if err := errors.Join(errs...); err != nil {
		return fault.New(fault.Config, "bad configuration: %w", err)
	}
	return nil
}

// loadField reads one field with envconfig. Given the whole struct, envconfig would report only the first problem.
func loadField(field reflect.StructField, value reflect.Value) error {
	prefix := EnvPrefix
	switch text, isSet := os.LookupEnv(envKey(field)); {
	// An empty variable counts as unset. The exception is the number of validators: an empty value means that a user
	// has left that workflow parameter empty by mistake, so validateText must see it and reject it.
	case text != "" || isSet && field.Type == reflect.TypeFor[ValidatorCount]():
		if err := validateText(value, text); err != nil {
			return err
		}
	case field.Tag.Get("required") == "true":
		return fmt.Errorf("is required: %s", field.Tag.Get("desc"))
	default:
		prefix = "=" // matches no variable, so envconfig uses the default and does not parse an empty value
	}
	singleField := reflect.New(reflect.StructOf([]reflect.StructField{{Name: field.Name, Type: field.Type, Tag: field.Tag}}))
	err := envconfig.Process(prefix, singleField.Interface())
	value.Set(singleField.Elem().Field(0))
	if value.Kind() == reflect.String {
		value.SetString(operation.UnescapeArgoTags(value.String()))
	}
	return err
}

// validateText checks that a text is valid for a field's type. It replaces envconfig's errors, which would quote the
// value. It also sets a field that implements encoding.TextUnmarshaler.
func validateText(value reflect.Value, text string) error {
	if unmarshaler, ok := value.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return unmarshaler.UnmarshalText([]byte(text))
	}
	switch value.Interface().(type) {
	case time.Duration:
		duration, err := time.ParseDuration(text)
		if err != nil || duration < 0 {
			return errors.New("must be a duration such as 30s or 5m")
		}
		return nil
	case bool:
		if _, err := strconv.ParseBool(text); err != nil {
			return errors.New("must be true or false")
		}
	case int, int32, int64:
		// envconfig would take a leading zero for an octal number.
		_, err := strconv.ParseInt(text, 10, 32)
		if digits := strings.TrimLeft(text, "+-"); err != nil || (len(digits) > 1 && digits[0] == '0') {
			return errors.New("must be a whole number")
		}
	}
	return nil
}

// visitFields calls visit for each settable leaf field of a configuration struct.
func visitFields(config reflect.Value, visit func(reflect.StructField, reflect.Value)) {
	for i := range config.NumField() {
		field := config.Type().Field(i)
		if field.Anonymous {
			visitFields(config.Field(i), visit)
			continue
		}
		if field.Tag.Get("ignored") != "true" {
			visit(field, config.Field(i))
		}
	}
}

// envKey returns the environment variable of a field, by envconfig's naming rule.
func envKey(field reflect.StructField) string {
	if key := field.Tag.Get("envconfig"); key != "" {
		return EnvPrefix + "_" + key
	}
	name := field.Name
	if field.Tag.Get("split_words") == "true" {
		var words strings.Builder
		for i, r := range name {
			afterLowercase := i > 0 && name[i-1] >= 'a' && name[i-1] <= 'z'
			if afterLowercase && r >= 'A' && r <= 'Z' {
				words.WriteByte('_')
			}
			words.WriteRune(r)
		}
		name = words.String()
	}
	return EnvPrefix + "_" + strings.ToUpper(name)
}
