package resync

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAStoredURLIsDescribedWithoutItsVariable(t *testing.T) {
	t.Parallel()
	r, err := Source{Snapshot: "{ROLLCALL_RPC_STORED_0_VRQB8T7L}"}.Request()
	require.NoError(t, err)
	require.Equal(t, "the specified snapshot URL", Describe(r))
}

func TestARequestKeepsTheReferenceToASecretURL(t *testing.T) {
	const reference = "{ROLLCALL_RPC_SNAPSHOT}"
	t.Setenv("ROLLCALL_RPC_SNAPSHOT", "https://ann:s3cret@example.com/a.tar")
	r, err := Source{Snapshot: reference}.Request()
	require.NoError(t, err)
	require.Equal(t, reference, r.Snapshot)
	require.Equal(t, "the URL in ROLLCALL_RPC_SNAPSHOT", Describe(r))

	node := corev1.Container{Name: "node"}
	require.ErrorContains(t, requireVariables(node, reference, "validator-2"), "roll validator-2 --outdated --no-rollback")
	require.NoError(t, requireVariables(node, "https://example.com/a.tar", "validator-2"))
	node.Env = credentialEnvVars(reference)
	require.NoError(t, requireVariables(node, reference, "validator-2"))
	require.Empty(t, node.Env[0].Value)
	require.Equal(t, "rollcall-settings", node.Env[0].ValueFrom.SecretKeyRef.Name)

	_, err = Source{Snapshot: "{HOME}"}.Request()
	require.ErrorContains(t, err, "must be an HTTP or HTTPS URL")
}

func TestThePlanNamesOnlyTheHostOfAnArchive(t *testing.T) {
	t.Parallel()
	r, err := Source{Snapshot: "https://ann:s3cret@example.com/s3cret/a.tar?token=s3cret"}.Request()
	require.NoError(t, err)
	require.Equal(t, "https://example.com", Describe(r))
}

func TestAStoredURLComesFromItsOwnSecret(t *testing.T) {
	t.Parallel()
	const stored, setting = "{ROLLCALL_RPC_STORED_2_X}", "{ROLLCALL_RPC_UNSET}"
	require.Equal(t, "rollcall-snapshots", credentialEnvVars(stored)[0].ValueFrom.SecretKeyRef.Name)
	require.NoError(t, requireJobVariables(stored))
	require.Error(t, requireJobVariables(setting))

	node := corev1.Container{EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{}}}}
	require.Error(t, requireVariables(node, stored, "validator-2"))
	require.NoError(t, requireVariables(node, setting, "validator-2"))
	node.EnvFrom[0].SecretRef.Name = "rollcall-snapshots"
	require.NoError(t, requireVariables(node, stored, "validator-2"))
	require.Error(t, requireVariables(node, setting, "validator-2"))
}

func TestOnlyALiteralURLCausesAWarning(t *testing.T) {
	t.Parallel()
	for address, warns := range map[string]bool{"https://example.com/s3cret.tar": true, "{ROLLCALL_RPC_STORED_URL}": false, "": false} {
		var log bytes.Buffer
		require.NoError(t, checkURLMayBeStored(slog.New(slog.NewTextHandler(&log, nil)), address, "validator-0"))
		require.Equal(t, warns, log.Len() > 0, address)
		require.NotContains(t, log.String(), "s3cret")
	}
}

func TestARunDoesNotCopyTheCredentialsThatItWasGiven(t *testing.T) {
	t.Parallel()
	for name, address := range map[string]string{
		"a password is refused":                    "https://ann:s3cret@example.com/a.tar",
		"a signature is refused":                   "https://example.com/a.tar?X-Amz-Signature=s3cret",
		"a password beside a reference is refused": "https://ann:s3cret@example.com/{ROLLCALL_RPC_PATH}",
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Chain.Adapter = "cosmos"
			_, err := checkRequest(f.Session(t, "validator-0"), Source{Snapshot: address}, true)
			require.Equal(t, fault.Refused, fault.CodeOf(err), err)
			require.ErrorContains(t, err, "{ROLLCALL_RPC_STORED_URL}")
			require.NotContains(t, err.Error(), "s3cret")
		})
	}
}
