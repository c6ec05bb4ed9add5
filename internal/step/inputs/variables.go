package inputs

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// variablePrefix begins the name of each of Rollcall's environment variables, once case and separators are removed.
const variablePrefix = "rollcall"

// CheckVariables returns a fault.Config error for each misspelled environment variable. A variable counts as misspelled
// if its name resembles the variable of an operation's parameter, and its value would have changed the run under the
// right name. environment has the form of os.Environ.
//
// Other unknown names are accepted, because they may belong to another release, to the user, or to a Kubernetes
// Service.
func CheckVariables(environment []string) error {
	values := map[string]string{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		param, found := intendedParameter(name, values)
		if !found || values[name] == "" || values[name] == cmp.Or(values[param.EnvVar()], param.Default) {
			continue
		}
		errs = append(errs, fault.New(fault.Config, "unknown variable %s; nothing was changed", name).
			WithAdvice("rename it to %s, or remove it", param.EnvVar()))
	}
	return errors.Join(errs...)
}

// intendedParameter returns the parameter whose environment variable equals or resembles name.
func intendedParameter(name string, values map[string]string) (operation.Parameter, bool) {
	dryRun, _ := operation.Get(operation.ScaleUp).Parameter(operation.ParamDryRun)
	suffix, hasPrefix := strings.CutPrefix(normalize(name), variablePrefix)
	if !hasPrefix {
		// Outside of a pod, a name without the prefix, such as DRY_RUN, might be meant for another tool.
		inPod := values["ROLLCALL_POD"] != ""
		return dryRun, distance(name, dryRun.EnvVar()) <= maxDryRunTypos || inPod && distance(name, dryRun.Name) == 0
	}
	if meansDryRun(suffix) {
		return dryRun, true
	}
	op, found := operation.Find(values[operation.EnvVar(operation.ParamOperation)])
	if !found {
		return operation.Parameter{}, false
	}
	for _, param := range op.Parameters() {
		if distance(suffix, param.Name) <= maxTypos(param.Name) {
			return param, true
		}
	}
	return operation.Parameter{}, false
}

// maxTypos returns the edit distance within which a name counts as a misspelled parameter. It is low, because some
// valid variables differ from a parameter by only two letters, as HOST does from HOME.
func maxTypos(parameter string) int {
	const shortName = 3
	if len(parameter) <= shortName {
		return 0
	}
	return 1
}
