package steps_test

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"

	"github.com/kelseyhightower/envconfig"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps"
	"github.com/rollcall-dev/rollcall/steps/run"
)

func TestEveryStepExplainsItself(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, s := range steps.All {
		require.Regexp(t, `^[a-z]+(-[a-z]+)*$`, s.Name(), "a name is a link and a container")
		require.False(t, seen[s.Name()], "%s twice", s.Name())
		seen[s.Name()] = true
		require.NotEmpty(t, s.Summary())
		found, ok := steps.Find(s.Name())
		require.True(t, ok)
		require.Equal(t, s.Name(), found.Name())

		var help strings.Builder
		require.NoError(t, s.Help(&help))
		require.True(t, strings.HasPrefix(help.String(), s.Name()+": "+s.Summary()), s.Name())
		for line := range strings.Lines(help.String()) {
			if strings.HasPrefix(line, step.EnvPrefix+"_") {
				require.GreaterOrEqual(t, len(strings.Fields(line)), 5, "%s: a variable without a meaning: %s", s.Name(), line)
			}
		}
		for _, e := range fault.Codes {
			require.Contains(t, help.String(), "  "+strconv.Itoa(int(e.Code))+" ", "%s: exit code", s.Name())
			require.Contains(t, help.String(), e.Meaning)
		}
	}
	_, ok := steps.Find("no-such-step")
	require.False(t, ok)
}

// configOf returns a pointer to a step's empty configuration, which is the argument of With.
func configOf(s step.Step) any {
	return reflect.New(reflect.ValueOf(s).MethodByName("With").Type().In(0)).Interface()
}

// variables returns the variables that envconfig reads for a step, with their defaults.
func variables(t *testing.T, s step.Step) (names []string, defaults map[string]string) {
	t.Helper()
	var lines strings.Builder
	require.NoError(t, envconfig.Usagef(step.EnvPrefix, configOf(s), &lines, "{{range .}}{{usage_key .}}={{usage_default .}}\n{{end}}"))
	defaults = map[string]string{}
	for line := range strings.Lines(lines.String()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		names, defaults[name] = append(names, name), value
	}
	return names, defaults
}

// The help derives the variables' names by its own rule, which must agree with envconfig's.
func TestHelpListsTheVariablesThatEnvconfigReads(t *testing.T) {
	t.Parallel()
	for _, s := range steps.All {
		var help strings.Builder
		require.NoError(t, s.Help(&help))
		var listed []string
		for line := range strings.Lines(help.String()) {
			if strings.HasPrefix(line, step.EnvPrefix+"_") {
				listed = append(listed, strings.Fields(line)[0])
			}
		}
		names, _ := variables(t, s)
		require.Equal(t, names, listed, s.Name())
	}
}

func TestEveryParameterHasAConfigFieldInAStepOfItsOperation(t *testing.T) {
	t.Parallel()
	for _, o := range operation.AllWithTemplates() {
		names := o.StepNames()
		if o.Name == operation.RepairName || o.Name == operation.Scale {
			names = operation.Get(operation.ScaleUp).StepNames()
		}
		for _, p := range o.Parameters() {
			read := false
			for _, name := range names {
				s, ok := steps.Find(name)
				require.True(t, ok, name)
				_, defaults := variables(t, s)
				own, has := defaults[p.EnvVar()]
				read = read || has
				// A Job gets the step's default unless its CronJob sets the variable.
				if has && !p.InCronJob && !p.Required && (own != "" || p.Default != "false") {
					require.Equal(t, p.Default, own, "%s: the default of %s differs in step %s", o.Name, p.Name, name)
				}
			}
			require.True(t, read, "%s: no step reads %s", o.Name, p.EnvVar())
		}
	}
}

func TestChainsRunTheStepsOfTheTable(t *testing.T) {
	t.Parallel()
	for _, o := range operation.All {
		same := func(s step.Step, name string) bool { return s.Name() == name }
		require.True(t, slices.EqualFunc(run.Chains[o.Name], o.StepNames(), same), o.Name)
	}
}

func TestAResumedUpgradeHasTheTimeoutOfASubmittedOne(t *testing.T) {
	t.Parallel()
	p, _ := operation.Get(operation.Upgrade).Parameter(operation.ParamReadyTimeout)
	timeout, err := time.ParseDuration(p.Default)
	require.NoError(t, err)
	require.Equal(t, upgrade.DefaultMigrationTimeout, timeout)
}

// A new variable with a URL needs the check that TestARunDoesNotCopyTheCredentialsThatItWasGiven shows for the snapshot.
func TestOnlyTheSnapshotOfAResyncIsAURL(t *testing.T) {
	t.Parallel()
	var found []string
	for _, s := range steps.All {
		var help strings.Builder
		require.NoError(t, s.Help(&help))
		for line := range strings.Lines(help.String()) {
			if strings.HasPrefix(line, step.EnvPrefix+"_") && strings.Contains(line, "URL") {
				found = append(found, s.Name()+" "+strings.Fields(line)[0])
			}
		}
	}
	require.ElementsMatch(t, []string{"plan ROLLCALL_SNAPSHOT", "resync ROLLCALL_SNAPSHOT"}, found)
}
