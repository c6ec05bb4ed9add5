//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// adviceCase provokes a finding of doctor, and follows its first advice.
type adviceCase struct {
	check   diag.Check
	flags   []string // of doctor
	provoke func(advisedSite)
	// advises matches the fix. If byHand is nil, the user runs the first command of the fix.
	advises string
	byHand  func(advisedSite)
}

// advisedSite is an installation with the validator alice, whose pod no kubelet runs.
type advisedSite struct {
	installation
	keys map[string][]byte
}

// nodeTemplate holds the parts of alice's StatefulSet that the cases vary, each as YAML that ends with a comma.
type nodeTemplate struct{ set, pod, container, arguments string }

// deploy applies alice's StatefulSet, and replaces its pod. That stands in for a roll, which needs a chain.
func (s advisedSite) deploy(template nodeTemplate) {
	s.t.Helper()
	s.statefulSet("alice-node", "updateStrategy: {type: OnDelete}, "+template.set, template.pod+`
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: keys, secret: {secretName: alice-keys}}],
  containers: [{name: node, image: "none:v1", args: [`+template.arguments+` start, --home=/node], `+template.container+`
    securityContext: {runAsUser: 1000}, volumeMounts: [{name: data, mountPath: /node}, {name: keys, mountPath: /node/config}]}]`)
	s.run("wait", "statefulset/alice-node", "--for=jsonpath={.status.observedGeneration}="+s.run("get", "statefulset/alice-node", "-o=jsonpath={.metadata.generation}"))
	s.run("delete", "pod/alice-node-0", "--ignore-not-found")
	s.run("wait", "pod/alice-node-0", "--for=create")
}

func (s advisedSite) run(args ...string) string {
	s.t.Helper()
	out, err := s.kubectl("", append([]string{"-n", s.ns}, args...)...)
	require.NoError(s.t, err, out)
	return out
}

func running(args ...string) func(advisedSite) { return func(s advisedSite) { s.run(args...) } }

func deploying(template nodeTemplate) func(advisedSite) {
	return func(s advisedSite) { s.deploy(template) }
}

func adviceCases() []adviceCase {
	reinstall, corrected := func(s advisedSite) { s.apply(s.file("install-namespaced.yaml")) }, deploying(nodeTemplate{})
	restoreKeys := func(s advisedSite) { s.secret("alice-keys", s.keys) }
	limitPods, raiseLimit := running("create", "quota", "limit", "--hard=pods=0"), running("patch", "quota/limit", "-p", `{"spec":{"hard":{"pods":"9"}}}`)
	enforceLevel := func(level string) func(advisedSite) {
		return func(s advisedSite) {
			s.run("label", "--overwrite", "namespace", s.ns, "pod-security.kubernetes.io/enforce="+level)
		}
	}
	const liveness = "livenessProbe: {tcpSocket: {port: 26657}}, "
	return []adviceCase{
		{check: diag.JobTemplates, provoke: running("delete", "cronjob/roll"), advises: "apply the installation", byHand: reinstall},
		{check: diag.Image, provoke: running("set", "image", "cronjob/roll", "*=other"), advises: "apply the installation", byHand: reinstall},
		{check: diag.ImagePulls, advises: "create secret docker-registry pull",
			provoke: running(slices.Concat([]string{"patch", "serviceaccount", "-p", `{"imagePullSecrets":[{"name":"pull"}]}`}, rbac.ServiceAccounts)...)},
		{check: diag.NewPods, provoke: limitPods, advises: "(?i)quota", byHand: raiseLimit},
		{check: diag.HelperPods, provoke: limitPods, advises: "(?i)quota", byHand: raiseLimit},
		{check: diag.Permissions, advises: "rbac --apply"},
		{check: diag.UserPermissions, flags: []string{"--as=ann"}, advises: "create rolebinding",
			provoke: running("create", "rolebinding", "ann", "--role=rollcall-viewer", "--user=ann")},
		{check: diag.DriftRepair, provoke: running("patch", "cronjob/reconcile", "-p", `{"spec":{"suspend":true}}`), advises: "patch cronjob"},

		{check: diag.Keys, provoke: running("delete", "secret/alice-keys"), advises: "correct the Secrets", byHand: restoreKeys},
		{check: diag.StakedKeys, advises: "restore the staked key", byHand: restoreKeys, provoke: func(s advisedSite) {
			var key struct{ Address string }
			require.NoError(s.t, json.Unmarshal(s.keys["priv_validator_key.json"], &key))
			s.run("patch", "validatornetwork/net", "--subresource=status", "--type=merge", "-p",
				`{"status": {"roster": [{"ordinal": 0, "name": "alice", "state": "Bonded", "address": "`+key.Address+`"}]}}`)
			s.secret("alice-keys", newKeys(s.t))
		}},
		{check: diag.OperatorKeys, advises: "create secret generic alice-keys",
			provoke: running("patch", "secret/alice-keys", "-p", `{"data":{"operator.mnemonic":null}}`)},
		{check: diag.NextCandidate, advises: "create secret generic bob-keys", provoke: func(s advisedSite) {
			s.secret("bob-keys", map[string][]byte{"priv_validator_key.json": newKeys(s.t)["priv_validator_key.json"]})
		}},

		{check: diag.Guard, advises: "annotate statefulset", provoke: func(s advisedSite) {
			s.run("annotate", "statefulset/alice-node", "rollcall.dev/break-glass=emergency")
		}},
		{check: diag.UpdateStrategy, advises: "patch statefulset", provoke: func(s advisedSite) {
			s.run("patch", "statefulset/alice-node", "-p", `{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}`)
		}},
		{check: diag.VolumeClaims, provoke: running("annotate", "pvc/data", "meta.helm.sh/release-name=alice"), advises: "patch persistentvolume"},
		{check: diag.Resync, advises: "resync-job/rbac.yaml"},
		{check: diag.DoubleSignHeight, provoke: deploying(nodeTemplate{arguments: "--consensus.double_sign_check_height=10,"}),
			advises: "^set it to 0", byHand: deploying(nodeTemplate{arguments: "--consensus.double_sign_check_height=0,"})},

		{check: diag.NodeDrains, advises: "patch pdb", provoke: func(s advisedSite) {
			s.run("create", "pdb", "alice", "--selector=statefulset.kubernetes.io/pod-name=alice-node-0", "--max-unavailable=0")
		}},
		{check: diag.Scheduling, advises: "rbac --apply"},
		{check: diag.SettingsCopies, advises: "rbac --apply", provoke: func(s advisedSite) {
			s.run("create", "configmap", "keys.rollcall-working", "--from-literal=key="+string(s.keys["priv_validator_key.json"]))
			s.run("label", "configmap", "keys.rollcall-working", "app.kubernetes.io/part-of=rollcall")
		}},

		{check: diag.StartScript, advises: "^remove that command", byHand: corrected, provoke: deploying(nodeTemplate{
			pod: "initContainers: [{name: clean, image: none, command: [rm, -rf, /node/data], volumeMounts: [{name: data, mountPath: /node}]}], ",
		})},
		{check: diag.References, provoke: deploying(nodeTemplate{container: "envFrom: [{configMapRef: {name: gone}}], "}),
			advises: "^restore it", byHand: running("create", "configmap", "gone")},
		{check: diag.PodCreation, provoke: enforceLevel("restricted"), advises: "change the rule", byHand: enforceLevel("baseline")},
		{check: diag.Rollback, provoke: deploying(nodeTemplate{set: "revisionHistoryLimit: 0, "}), advises: "^remove revisionHistoryLimit", byHand: corrected},
		{check: diag.LivenessProbe, provoke: deploying(nodeTemplate{container: liveness}), advises: "periodSeconds: 10 and failureThreshold: 360",
			byHand: deploying(nodeTemplate{container: liveness + "startupProbe: {tcpSocket: {port: 26657}, periodSeconds: 10, failureThreshold: 360}, "})},
		{check: diag.VolumeOwnership, provoke: deploying(nodeTemplate{pod: "securityContext: {fsGroup: 1000}, "}), advises: "OnRootMismatch",
			byHand: deploying(nodeTemplate{pod: "securityContext: {fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}, "})},
		{check: diag.PullPolicy, provoke: deploying(nodeTemplate{container: "imagePullPolicy: Always, "}), advises: "IfNotPresent",
			byHand: deploying(nodeTemplate{container: "imagePullPolicy: IfNotPresent, "})},
	}
}

// checksWithoutCase says for each other check why it has no case here.
func checksWithoutCase() map[diag.Check]string {
	reasons := map[diag.Check]string{}
	for reason, checks := range map[string][]diag.Check{
		"it has no fix": {diag.Kubernetes, diag.UpgradeHazards, diag.NodeGroup},
		"TestInstallationOnAnEmptyCluster follows its advice":            {diag.CRDs},
		"TestTheFixesRemoveTheHazardsAndKeepThePods follows its advice":  {diag.PodManagement, diag.PeerAddresses, diag.RPCServices},
		"the simulator's user follows its advice in every history":       {diag.HaltCause, diag.Conditions, diag.Consensus},
		"the scenario invalid-setting-without-checksum follows it":       {diag.ContainerRestarts, diag.NodeSettings},
		"the scenario claim-deleted-in-use follows it":                   {diag.ClaimDeletion},
		"the scenario drain-with-edited-configmap follows it":            {diag.UntriedChange},
		"not followed yet: it needs an object of the whole cluster":      {diag.StorageClass},
		"not followed yet: it needs Argo, Flux, Argo CD or a controller": {diag.Argo, diag.WorkflowTemplates, diag.GitOpsSelfHeal, diag.GitOpsResults, diag.WorkloadOwner},
		"not followed yet: it needs several clusters":                    {diag.MemberCluster, diag.MemberAddresses, diag.MovedKeys},
		"not followed yet: it needs running nodes": {
			diag.Network, diag.ValidatorCount, diag.Manifests, diag.Lock, diag.GenesisJob, diag.GenesisSettings, diag.PeerServices, diag.OtherNodes, diag.DataDirectory,
			diag.PodReplacement, diag.UnguardedRestarts, diag.KeyMount, diag.ImageDigests, diag.DiskSpace, diag.ValidatorPods, diag.NodeRPC,
			diag.Followers, diag.Witnesses, diag.DomainLoss,
		},
	} {
		for _, check := range checks {
			reasons[check] = reason
		}
	}
	return reasons
}

func TestEveryCheckHasACaseOrAReason(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../internal/diag/checks.go")
	require.NoError(t, err)
	var declared []diag.Check
	for _, match := range regexp.MustCompile(`Check = "([^"]+)"`).FindAllStringSubmatch(string(source), -1) {
		declared = append(declared, diag.Check(match[1]))
	}
	listed := slices.Collect(maps.Keys(checksWithoutCase()))
	for _, c := range adviceCases() {
		listed = append(listed, c.check)
	}
	require.ElementsMatch(t, declared, listed)
}

func TestTheFirstAdviceRemovesTheFinding(t *testing.T) {
	t.Parallel()
	for _, c := range adviceCases() {
		t.Run(string(c.check), func(t *testing.T) {
			t.Parallel()
			s := newAdvisedSite(t)
			if c.provoke != nil {
				c.provoke(s)
			}
			var found doctor.Row
			s.awaitFindings(c, func(t *assert.CollectT, rows []doctor.Row) {
				i := slices.IndexFunc(rows, func(row doctor.Row) bool { return regexp.MustCompile(c.advises).MatchString(row.Fix) })
				require.GreaterOrEqual(t, i, 0, "%+v", rows)
				found = rows[i]
			})
			if c.byHand != nil {
				c.byHand(s)
			} else {
				s.runAdvisedCommands(found)
			}
			s.awaitFindings(c, func(t *assert.CollectT, rows []doctor.Row) {
				for _, row := range rows {
					require.NotEqual(t, found.Message, row.Message, found.Fix)
					require.NotEqual(t, diag.Failed, row.Result, "%+v", row)
				}
			})
			stored := s.run("get", "secret/alice-keys", `-o=go-template={{index .data "priv_validator_key.json" | base64decode}}`)
			require.JSONEq(t, string(s.keys["priv_validator_key.json"]), stored, "the advice keeps the consensus key")
		})
	}
}

func newAdvisedSite(t *testing.T) advisedSite {
	t.Helper()
	s := advisedSite{newInstallation(t, "install-namespaced.yaml", byName), newKeys(t)}
	s.apply(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s}, spec: {capacity: {storage: 1Gi},
  accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Delete, csi: {driver: none, volumeHandle: %[1]s}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {volumeName: %[1]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, s.ns))
	s.secret("alice-keys", s.keys)
	s.deploy(nodeTemplate{})
	return s
}

// awaitFindings repeats doctor until the rows of the case's check satisfy the assertions. Quotas and pods are the controllers' work.
func (s advisedSite) awaitFindings(c adviceCase, assertions func(*assert.CollectT, []doctor.Row)) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		out, _ := s.plugin(append([]string{"-n", s.ns, "doctor", "-o", "json"}, c.flags...)...)
		var result struct{ Checks []doctor.Row }
		require.NoError(t, json.Unmarshal([]byte(out), &result))
		assertions(t, slices.DeleteFunc(result.Checks, func(row doctor.Row) bool { return row.Name != c.check }))
	}, time.Minute, 200*time.Millisecond)
}

// runAdvisedCommands runs the first command of a row, and those that && joins to it. It fills in what only the user knows.
func (s advisedSite) runAdvisedCommands(row doctor.Row) {
	s.t.Helper()
	placeholders := []string{" --as=ann", "", " --as ann", "", "USER", "ann"} // an administrator runs the commands
	for name, content := range newKeys(s.t) {
		path := filepath.Join(s.t.TempDir(), name)
		require.NoError(s.t, os.WriteFile(path, content, 0o600))
		placeholders = append(placeholders, name+"=FILE", name+"="+path)
	}
	require.NotEmpty(s.t, row.Remedies, row.Fix)
	for i, advised := range row.Remedies {
		if i > 0 && !strings.Contains(row.Fix, " && "+advised.Line) {
			return
		}
		line := strings.NewReplacer(placeholders...).Replace(advised.Line)
		if advised.Type == remedy.TypePlugin {
			_, code := s.plugin(strings.Fields(strings.TrimPrefix(line, "kubectl rollcall "))...)
			require.Zero(s.t, code, line)
			continue
		}
		shell := exec.CommandContext(s.t.Context(), "sh", "-ec", line)
		shell.Dir, shell.Env = "../..", append(os.Environ(), "KUBECONFIG="+s.Kubeconfig())
		output, err := shell.CombinedOutput()
		require.NoError(s.t, err, "%s: %s", line, output)
	}
}
