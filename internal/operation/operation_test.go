package operation_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// Safety depends on the order: a node is synced before it is staked, a validator leaves consensus
// before its pod stops, and the chain has a new key before the pod does.
func TestOnlyScalingNamesACount(t *testing.T) {
	t.Parallel()
	require.Equal(t, "scale-up to 5 validators", operation.Get(operation.ScaleUp).HeadlineWithUnit(5))
	require.Equal(t, "scale-down to 1 validator", operation.Get(operation.ScaleDown).HeadlineWithUnit(1))
	for _, name := range []string{operation.Roll, operation.Recover, operation.Replace, operation.Unjail} {
		require.Equal(t, name, operation.Get(name).HeadlineWithUnit(4))
	}
}

func TestTheReleasedOperationsKeepTheirStepOrder(t *testing.T) {
	t.Parallel()
	const begin, end = "acquire-lock load-keys plan ", " save-state release-lock"
	for name, want := range map[string]string{
		operation.ScaleUp:   begin + "scale wait-ready stake verify-consensus" + end,
		operation.ScaleDown: begin + "unstake scale wait-ready verify-consensus" + end,
		operation.Remove:    begin + "unstake/scale-down scale/scale-down wait-ready/scale-down verify-consensus/scale-down" + end,
		operation.Replace: begin + "scale/scale-up wait-ready/scale-up stake/scale-up verify-consensus/scale-up " +
			"unstake/scale-down scale/scale-down wait-ready/scale-down verify-consensus/scale-down" + end,
		operation.Roll:     begin + "roll" + end,
		operation.Upgrade:  "await-height acquire-lock plan roll" + end,
		operation.Handover: begin + "handover" + end,
		operation.Rotate:   begin + "rotate roll" + end,
	} {
		var got []string
		for _, s := range operation.Get(name).Steps {
			got = append(got, strings.TrimSuffix(s.Name+"/"+string(s.ActsAs), "/"))
		}
		require.Equal(t, want, strings.Join(got, " "), name)
	}
}

func TestEveryOperationPlansUnderTheLockBeforeItActs(t *testing.T) {
	t.Parallel()
	for _, o := range operation.All {
		require.Regexp(t, `^(await-height )?acquire-lock (load-keys )?plan .+ save-state release-lock$`, strings.Join(o.StepNames(), " "), o.Name)
	}
}

func TestEveryEntryIsComplete(t *testing.T) {
	t.Parallel()
	names := map[operation.Name]bool{}
	for _, o := range operation.AllWithTemplates() {
		require.False(t, names[o.Name], "%s is declared twice", o.Name)
		names[o.Name] = true
		require.NotEmpty(t, o.Title, o.Name)
		require.NotEmpty(t, o.Description, o.Name)
		parameters := map[string]bool{}
		for _, p := range o.Parameters() {
			require.False(t, parameters[p.Name], "%s has %s twice", o.Name, p.Name)
			parameters[p.Name] = true
			require.Regexp(t, `^[A-Z].*\.$`, p.Description, "%s: %s", o.Name, p.Name)
		}
	}
	for _, o := range operation.All {
		_, ok := o.Parameter(o.Command.Argument)
		require.True(t, ok || o.Command.Argument == "", "%s lacks the parameter of its command's argument", o.Name)
		steps := map[string]bool{}
		for _, s := range o.Steps {
			require.NotEmpty(t, s.Summary, "%s: %s", o.Name, s.Name)
			require.False(t, o.ContainerPerStep && (steps[s.Name] || s.ActsAs != ""), "%s: %s cannot run in a container of its own", o.Name, s.Name)
			steps[s.Name] = true
		}
	}
}

func TestAParameterHasThreeSpellings(t *testing.T) {
	t.Parallel()
	handover := operation.Get(operation.Handover)
	for name, c := range map[string]struct {
		variable string
		flags    []string
	}{
		"oldIsStopped": {"ROLLCALL_OLD_IS_STOPPED", []string{"--old-is-stopped"}},
		"side":         {"ROLLCALL_SIDE", []string{"--in", "--out"}},
		"names":        {"ROLLCALL_NAMES", nil},
		"user":         {"ROLLCALL_USER", nil},
	} {
		p, ok := handover.Parameter(name)
		require.True(t, ok, name)
		require.Equal(t, c.variable, p.EnvVar())
		require.Equal(t, c.flags, handover.Flags(p))
	}
}

func TestAnOwnParameterReplacesTheSharedOneOnlyInItsOperation(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{operation.Upgrade: "1h", operation.ScaleUp: "10m"} {
		p, _ := operation.Get(name).Parameter(operation.ParamReadyTimeout)
		require.Equal(t, want, p.Default, name)
	}
}

func TestACommandLineOmitsDefaults(t *testing.T) {
	t.Parallel()
	values := operation.Values{"names": "a,b", "atOnce": "1", "noRollback": "true", "readyTimeout": "5m", "user": "ann"}
	require.Equal(t, "roll a b --no-rollback --ready-timeout 5m", operation.Get(operation.Roll).CommandLine(values))
}

func TestAnUnknownNameIsRejected(t *testing.T) {
	t.Parallel()
	var n operation.Name
	require.ErrorContains(t, n.UnmarshalText([]byte("repair")), `, not "repair"`)
	require.NoError(t, n.UnmarshalText([]byte("roll")))
	require.EqualValues(t, operation.Roll, n)
}

func TestEveryOperationHasAReferenceEntry(t *testing.T) {
	t.Parallel()
	reference, err := os.ReadFile("../../docs/reference/operations.md")
	require.NoError(t, err)
	for _, o := range operation.All {
		require.Contains(t, string(reference), "\n## "+string(o.Name)+"\n", "%s has no entry: run make generate", o.Name)
	}
}
