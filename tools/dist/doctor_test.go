//go:build integration

package main

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cosmos/go-bip39"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/leaks"
)

// installation is a namespace with Rollcall and one validator. No kubelet runs its pod.
type installation struct {
	cluster
	ns string
}

// newNamespace returns an empty namespace in a cluster that has the cluster-wide part.
func newNamespace(t *testing.T) installation {
	t.Helper()
	c := cluster{t, kubetest.Start(t)}
	c.ok(string(file(t, "crds.yaml")), "apply", "--server-side", "--force-conflicts", "-f", "-")
	c.ok("", "wait", "--for=condition=established", "crd/validatornetworks.rollcall.dev", "crd/deploymentlocks.rollcall.dev")
	return installation{c, c.NewNamespace(t, nil)}
}

// newInstallation applies a file of the release, and creates a network with the given workload and keys.
func newInstallation(t *testing.T, name, spec string) installation {
	t.Helper()
	in := newNamespace(t)
	in.apply(in.file(name))
	in.apply(`{apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork, metadata: {name: net}, spec: {validators: 1, safety: {minValidators: 1},
  stake: {amount: 1000000stake}, chain: {chainID: net-1, rpc: "http://ann:hunter2@{pod}:26657/path-key", options: {bech32Prefix: cosmos, denom: stake}}, ` + spec + `}}`)
	return in
}

func (in installation) file(name string) string {
	return strings.ReplaceAll(string(file(in.t, name)), "rollcall # namespace", in.ns)
}

func (in installation) apply(manifest string) {
	in.t.Helper()
	in.ok("---\n"+manifest, "-n", in.ns, "apply", "-f", "-")
}

func (in installation) statefulSet(name, spec, pod string) {
	in.t.Helper()
	in.apply(fmt.Sprintf(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: %[1]s}, spec: {selector: {matchLabels: {app: %[1]s}}, %[2]s
  template: {metadata: {labels: {app: %[1]s}}, spec: {schedulerName: none, %[3]s}}}}`, name, spec, pod))
}

const plainPod = "containers: [{name: node, image: none}]"

func newKeys(t *testing.T) map[string][]byte {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	entropy, err := bip39.NewEntropy(256)
	require.NoError(t, err)
	mnemonic, err := bip39.NewMnemonic(entropy)
	require.NoError(t, err)
	type key struct {
		Type  string `json:"type"`
		Value []byte `json:"value"`
	}
	consensus, err := json.Marshal(struct {
		Address string `json:"address"`
		Public  key    `json:"pub_key"`
		Private key    `json:"priv_key"`
	}{keys.Address(public), key{"tendermint/PubKeyEd25519", public}, key{"tendermint/PrivKeyEd25519", private}})
	require.NoError(t, err)
	return map[string][]byte{"priv_validator_key.json": consensus, "operator.mnemonic": []byte(mnemonic)}
}

func (in installation) secret(name string, data map[string][]byte) {
	in.t.Helper()
	text, err := json.Marshal(corev1.Secret{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data})
	require.NoError(in.t, err)
	in.apply(string(text))
}

// fix runs the commands that doctor prints for a check, and waits until the check passes.
func (in installation) fix(name diag.Check) {
	in.t.Helper()
	var result struct{ Checks []doctor.Row }
	require.EventuallyWithT(in.t, func(t *assert.CollectT) {
		out, _ := in.plugin("-n", in.ns, "doctor", "-o", "json")
		result.Checks = nil
		require.NoError(t, json.Unmarshal([]byte(out), &result))
		require.True(t, slices.ContainsFunc(result.Checks, func(c doctor.Row) bool { return c.Name == name && c.Result == diag.Failed }), out)
	}, time.Minute, 500*time.Millisecond)
	for _, check := range result.Checks {
		if check.Result == diag.Failed {
			require.Regexp(in.t, `\b(kubectl|helm) `, check.Fix, "the fix of %q is not a command", check.Name)
		}
		if check.Name != name {
			continue
		}
		if args, ok := strings.CutPrefix(check.Fix, "kubectl rollcall "); ok {
			_, code := in.plugin(strings.Fields(args)...)
			require.Zero(in.t, code, check.Fix)
			continue
		}
		shell := exec.CommandContext(in.t.Context(), "sh", "-c", check.Fix)
		shell.Env = append(os.Environ(), "KUBECONFIG="+in.Kubeconfig())
		output, err := shell.CombinedOutput()
		require.NoError(in.t, err, "%s: %s", check.Fix, output)
	}
	in.says(in.ns, `(?m)^`+string(name)+` +ok`)
}

func (in installation) can(account string, request ...string) bool {
	in.t.Helper()
	out, _ := in.kubectl("", append([]string{"-n", in.ns, "auth", "can-i", "--as=system:serviceaccount:" + in.ns + ":" + account}, request...)...)
	require.Regexp(in.t, `^(yes|no)\b`, out)
	return strings.HasPrefix(out, "yes")
}

const byName = `workload: {statefulSet: "{name}-node", names: [alice, bob]}, keys: {secret: "{name}-keys"}`

func TestTheRoleOfANetworkSurvivesAReinstallAndReachesNothingElse(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, "install-namespaced.yaml", byName)
	in.statefulSet("alice-node", "", plainPod)
	in.secret("alice-keys", newKeys(t))
	in.secret("bob-keys", newKeys(t))
	in.says(in.ns, `permissions +failed +ServiceAccount rollcall lacks permission to patch statefulsets \(alice-node, bob-node\), `+
		`delete pods \(alice-node-0, bob-node-0\), get secrets \(alice-keys, bob-keys\).*; so does rollcall-watch`)
	in.fix("permissions")

	in.ok(in.file("install-namespaced.yaml"), "delete", "-f", "-")
	in.says(in.ns, `(?m)^network +ok`, `(?m)^keys +ok`, `permissions +failed +ServiceAccount \S+/rollcall does not exist`)
	in.apply(in.file("install-namespaced.yaml"))
	in.says(in.ns, `(?m)^permissions +ok`)
	for _, account := range []string{"rollcall", "rollcall-watch"} {
		require.True(t, in.can(account, "patch", "statefulset/alice-node"))
		require.False(t, in.can(account, "patch", "statefulset/other"))
		require.False(t, in.can(account, "get", "secret/validator-0-keys"))
	}
	require.False(t, in.can("rollcall-try", "get", "secret/alice-keys"))

	in.ok("", "-n", in.ns, "delete", "rolebinding", "rollcall-watch")
	in.says(in.ns, `permissions +failed +ServiceAccount rollcall-watch lacks permission to .*update leases \(rollcall-watch\)`)
}

func TestDoctorChecksTheUsersPermissions(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, "install-namespaced.yaml", "")
	in.statefulSet("validator", "", plainPod)
	in.secret("validator-0-keys", newKeys(t))
	in.secret("validator-1-keys", newKeys(t))
	in.says(in.ns, `permissions +failed`)
	in.fix("permissions")
	in.says(in.ns, `(?m)^permissions +ok`, `next candidate +ok`)

	in.saysTo([]string{"-n", in.ns, "--as=ann"}, `your permissions +info .*create jobs`)
	for _, role := range []string{"rollcall-viewer", "rollcall-operator", "rollcall-job-runner"} {
		in.ok("", "-n", in.ns, "create", "rolebinding", "ann-"+role, "--role="+role, "--user=ann")
	}
	in.saysTo([]string{"-n", in.ns, "--as=ann"}, `your permissions +ok`, `(?m)^permissions +unknown`, `(?m)^keys +unknown`)
}

func TestDoctorFindsWhatWouldFailNextAndItsCommandsFixIt(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, "install-namespaced.yaml", byName)
	in.apply(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s}, spec: {capacity: {storage: 1Gi},
  accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Delete, csi: {driver: none, volumeHandle: none}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: {meta.helm.sh/release-name: alice}},
  spec: {volumeName: %[1]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, in.ns))
	in.statefulSet("alice-node", "", `securityContext: {runAsUser: 1000}, volumes: [{name: data, persistentVolumeClaim: {claimName: data}}],
  containers: [{name: node, image: none, args: [start, --home=/node], volumeMounts: [{name: data, mountPath: /node}]}]`)
	alice := newKeys(t)
	in.secret("alice-keys", alice)
	in.says(in.ns, `update strategy +failed .*StatefulSet alice-node`, `volume claims +failed +helm uninstall alice deletes PersistentVolumeClaim data`,
		`next candidate +info +Secret bob-keys of bob does not exist`)
	in.ok("", "-n", in.ns, "annotate", "validatornetwork/net", "rollcall.dev/automatic-rollouts=true")
	in.says(in.ns, `update strategy +info`, `resync +info +a resync of alice would fail`)
	in.ok("", "-n", in.ns, "annotate", "validatornetwork/net", "rollcall.dev/automatic-rollouts-")
	in.ok("", "-n", in.ns, "apply", "-f", "../../manifests/components/resync-job/rbac.yaml")
	in.says(in.ns, `resync +ok`)
	in.fix("update strategy")
	in.fix("volume claims")

	in.secret("bob-keys", alice)
	in.says(in.ns, `next candidate +failed +bob has the same consensus key as Secret alice-keys`)
	in.secret("bob-keys", map[string][]byte{"priv_validator_key.json": []byte("{}")})
	in.says(in.ns, `next candidate +failed +.*Secret bob-keys`)

	bob := newKeys(t)
	delete(bob, "operator.mnemonic")
	in.secret("bob-keys", bob)
	in.says(in.ns, `next candidate +info +the operator key of bob is not in the cluster`, `operator keys +ok`)
	var key struct{ Address string }
	require.NoError(t, json.Unmarshal(alice["priv_validator_key.json"], &key))
	in.ok("", "-n", in.ns, "patch", "validatornetwork/net", "--subresource=status", "--type=merge", "-p",
		`{"status": {"roster": [{"ordinal": 0, "name": "alice", "state": "Bonded", "operator": "cosmosvaloper1other", "address": "`+key.Address+`"}]}}`)
	in.says(in.ns, `operator keys +failed +the operator key of alice belongs to cosmosvaloper1\w+, which does not operate this validator`)

	in.ok("", "-n", in.ns, "delete", "cronjob", "roll")
	in.says(in.ns, `job templates +failed +these CronJobs do not exist: roll\n`)
}

func TestTheReportHasTheStateAndNoSecret(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, "install-namespaced.yaml", byName)
	alice := newKeys(t)
	in.secret("alice-keys", alice)
	in.secret("rollcall-settings", map[string][]byte{"ROLLCALL_RPC_PASSWORD": []byte("opensesame")})
	in.statefulSet("alice-node", "", "containers: [{name: node, image: none, args: [in-args], env: [{name: P, value: in-env}]}]")
	for name, data := range alice { // as if a node had printed them
		event, err := json.Marshal(corev1.Event{
			TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Event"}, ObjectMeta: metav1.ObjectMeta{Name: strings.ReplaceAll(name, "_", "-")},
			InvolvedObject: corev1.ObjectReference{Namespace: in.ns}, Message: "printed opensesame and " + string(data),
		})
		require.NoError(t, err)
		in.apply(string(event))
	}
	in.says(in.ns, `alice-node-0 is`)

	path := filepath.Join(t.TempDir(), "report.tar.gz")
	_, code := in.plugin("-n", in.ns, "doctor", "--report", path)
	require.Equal(t, fault.Config, code, "the pod is not ready")
	files := unpack(t, path)
	for name, text := range map[string]string{
		"doctor.json": "update strategy", "validatornetworks.json": "net-1", "pods.json": "alice-node-0", "statefulsets.json": "RollingUpdate",
		"events.json": "printed", "roles.json": "deploymentlocks", "version.txt": "Kubernetes v1.",
	} {
		require.Contains(t, files["rollcall-report/"+name], text, name)
	}
	secrets := leaks.Forms("alice", alice)
	for _, planted := range []string{"opensesame", "hunter2", "path-key", "in-args", "in-env"} {
		secrets[planted] = planted
	}
	require.Empty(t, leaks.Find(files, "", secrets))

	out, code := in.plugin("-n", in.ns, "doctor", "--report", path)
	require.Equal(t, fault.Config, code)
	require.Empty(t, out, "an existing file is refused before the checks")
	require.Equal(t, files, unpack(t, path))
}

func unpack(t *testing.T, path string) map[string]string {
	t.Helper()
	archive, err := os.ReadFile(path)
	require.NoError(t, err)
	return unpacked(t, archive)
}
