package cli

import (
	"encoding/json"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestHistoryOutput(t *testing.T) {
	t.Parallel()
	requireTranscripts(t, "history", cluster(t, withNetwork(t, recorded())), "history", "history -o json", "history -o yaml")

	n := recorded()
	n.Status = v1alpha1.ValidatorNetworkStatus{}
	requireTranscripts(t, "history-empty", cluster(t, withNetwork(t, n)), "history", "history -o json")
}

func TestLockOutput(t *testing.T) {
	t.Parallel()
	responses := withNetwork(t, recorded())
	responses[lockPath] = `{"apiVersion":"rollcall.dev/v1alpha1","kind":"DeploymentLock","metadata":{"name":"demo","namespace":"chain"},"spec":{"token":2},
		"status":{"previous":[{"token":2,"user":"ann","operation":"scale-down","run":{"kind":"Job","name":"down"},"ending":"Released"}]}}`
	kubeconfig := cluster(t, responses)
	requireTranscripts(t, "lock", kubeconfig, "lock")

	got := decoded[lockResult](t, kubeconfig, "lock")
	require.Equal(t, "demo-2", got.ID)
	require.False(t, got.IsHeld)
	require.Equal(t, "ann", got.Previous[0].User)
}

func TestDoctorOutput(t *testing.T) {
	t.Parallel()
	empty := cluster(t, nil)
	requireTranscripts(t, "doctor", empty, "doctor", "doctor -o yaml")

	out, _, err := typed(t, "doctor", "-o", "json", empty)
	require.Equal(t, fault.Config, fault.CodeOf(err))
	var got doctorResult
	require.NoError(t, json.Unmarshal([]byte(out), &got), "the result is complete although the command fails")
	require.Equal(t, diag.Failed, got.Checks[0].Result)
}

func TestProfileListOutput(t *testing.T) {
	t.Parallel()
	got := decoded[profileListResult](t, "profile", "list")
	text, _, err := typed(t, "profile", "list")
	require.NoError(t, err)
	require.NotEmpty(t, got.Profiles)
	require.NotEmpty(t, got.Unsupported)
	for _, p := range got.Profiles {
		require.Regexp(t, `(?m)^`+p.Name+` +`+p.Binary+` `, text)
	}
}

func TestVersionOutput(t *testing.T) {
	t.Parallel()
	require.Equal(t, versionResult{"dev", runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}, decoded[versionResult](t, "version"))
	text, _, err := typed(t, "version")
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(text, "rollcall dev (go"), text)
}

// decoded runs a command with -o yaml and with -o json, and returns the second result. Standard
// output must be exactly one document of type R.
func decoded[R result](t *testing.T, args ...string) (r R) {
	t.Helper()
	out, _, err := typed(t, append(args, "-o", "yaml")...)
	require.NoError(t, err)
	require.NoError(t, yaml.UnmarshalStrict([]byte(out), new(R)), out)
	require.False(t, json.Valid([]byte(out)), out)

	out, _, err = typed(t, append(args, "-o", "json")...)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal([]byte(out), &r), out)
	return r
}
