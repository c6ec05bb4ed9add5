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

// prefix begins the name of each of Rollcall's variables, after normalize.
const prefix = "rollcall"

// CheckVariables returns a fault.Config for each variable that resembles the variable of a parameter,
// and would have changed the run under the right name. environment has the form of os.Environ.
//
// Other unknown names are accepted: they may belong to another release, to the user, or to a Service.
func CheckVariables(environment []string) error {
	values := map[string]string{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		p, found := intended(name, values)
		if !found || values[name] == "" || values[name] == cmp.Or(values[p.Variable()], p.Default) {
			continue
		}
		errs = append(errs, fault.New(fault.Config, "unknown variable %s; nothing was changed", name).
			Hint("rename it to %s, or remove it", p.Variable()))
	}
	return errors.Join(errs...)
}

// intended returns the parameter whose environment variable equals or resembles name.
func intended(name string, values map[string]string) (operation.Parameter, bool) {
	dryRun, _ := operation.Of(operation.ScaleUp).Parameter(operation.ParamDryRun)
	suffix, prefixed := strings.CutPrefix(normalize(name), prefix)
	if !prefixed {
		// Outside of a pod, a name without the prefix may be meant for another tool.
		inPod := values["ROLLCALL_POD"] != ""
		return dryRun, distance(name, dryRun.Variable()) <= maxDryRunErrors || inPod && distance(name, dryRun.Name) == 0
	}
	if meansDryRun(suffix) {
		return dryRun, true
	}
	op, found := operation.Find(values[operation.Variable(operation.ParamOperation)])
	if !found {
		return operation.Parameter{}, false
	}
	for _, p := range op.Parameters() {
		if distance(suffix, p.Name) <= allowedErrors(p.Name) {
			return p, true
		}
	}
	return operation.Parameter{}, false
}

// allowedErrors returns the edit distance within which a name counts as a misspelled parameter. It is low, because
// other valid variables are two letters away from a parameter, as HOST is from HOME.
func allowedErrors(parameter string) int {
	const shortName = 3
	if len(parameter) <= shortName {
		return 0
	}
	return 1
}
