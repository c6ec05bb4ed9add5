//go:build integration

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// standInForArgo serves Argo's resources without a schema or a controller.
const standInForArgo = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[1]s.argoproj.io}, spec: {group: argoproj.io,
  scope: Namespaced, names: {plural: %[1]s, kind: %[2]s}, versions: [{name: v1alpha1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

func (in installation) serveArgo() {
	in.t.Helper()
	for plural, kind := range map[string]string{"workflows": "Workflow", "workflowtemplates": "WorkflowTemplate"} {
		in.apply(fmt.Sprintf(standInForArgo, plural, kind))
	}
	in.output("wait", "--for=condition=established", "crd/workflows.argoproj.io", "crd/workflowtemplates.argoproj.io")
}

const claim = `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-validator-0}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`

// addData gives the network keys, a genesis and a status.
func (in installation) addData() {
	in.t.Helper()
	in.secret("validator-0-keys", newKeys(in.t))
	in.apply(`{apiVersion: v1, kind: ConfigMap, metadata: {name: genesis}, data: {genesis.json: "{}"}}`)
	in.ok("", "-n", in.ns, "patch", "validatornetwork/"+in.output("get", "validatornetworks", "-o", "jsonpath={.items[0].metadata.name}"),
		"--subresource=status", "--type=merge", "-p", `{"status": {"validators": 1}}`)
}

func (in installation) output(args ...string) string {
	in.t.Helper()
	out, err := in.kubectl("", append([]string{"-n", in.ns}, args...)...)
	require.NoError(in.t, err, out)
	return out
}

// data describes the validators' objects, and what contains them. A deletion changes the description at once.
func (in installation) data() string {
	in.t.Helper()
	const each = `jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid} {.metadata.deletionTimestamp} {.metadata.ownerReferences} {.status.validators}{"\n"}{end}`
	return in.output("get", "statefulsets,persistentvolumeclaims,validatornetworks", "-o", each) +
		in.output("get", "namespace/"+in.ns, "crd/validatornetworks.rollcall.dev", "crd/deploymentlocks.rollcall.dev", "secret/validator-0-keys", "configmap/genesis", "-o", each)
}

func (in installation) requireOnlyRollcallRemoved(uninstall func()) {
	in.t.Helper()
	const own = "cronjobs,deployments,serviceaccounts,roles,rolebindings"
	before := in.data()
	require.Regexp(in.t, `(?s)StatefulSet validator .*PersistentVolumeClaim data-validator-0 .*ValidatorNetwork [^\n]* 1\n`, before)
	require.NotEmpty(in.t, in.output("get", own, "-l", "app.kubernetes.io/name=rollcall", "-o", "name"))
	uninstall()
	require.Empty(in.t, in.output("get", own, "-l", "app.kubernetes.io/name=rollcall", "-o", "name"))
	require.Equal(in.t, before, in.data())
}

// deleteByLabel runs the command of the guide.
func (in installation) deleteByLabel() {
	in.t.Helper()
	guide, err := os.ReadFile("../../docs/guides/upgrade-rollcall.md")
	require.NoError(in.t, err)
	command := regexp.MustCompile(`kubectl -n my-chain (delete cronjob,.*)`).FindSubmatch(guide)
	require.NotNil(in.t, command)
	in.output(strings.Fields(string(command[1]))...)
}

// The tests of the chart cover helm uninstall.
func TestEachDocumentedUninstallKeepsTheValidatorsData(t *testing.T) {
	t.Parallel()
	t.Run("plain manifests", func(t *testing.T) {
		in := newInstallation(t, "install-namespaced.yaml", "")
		in.statefulSet("validator", "", plainPod)
		in.apply(claim)
		in.addData()
		byFile := func() { in.ok(in.file("install-namespaced.yaml"), "delete", "--ignore-not-found", "-f", "-") }
		in.requireOnlyRollcallRemoved(byFile)
		in.apply(in.file("install-namespaced.yaml"))
		in.requireOnlyRollcallRemoved(in.deleteByLabel)

		in.serveArgo()
		in.output("apply", "-k", "../../manifests/base")
		in.requireOnlyRollcallRemoved(func() { in.output("delete", "-k", "../../manifests/base") })
	})
	t.Run("new devnet", func(t *testing.T) {
		in := newNamespace(t)
		network, rollcall := newDevnet(t, in.ns)
		in.apply(string(network) + "---\n" + string(rollcall))
		in.output("wait", "--for=create", "persistentvolumeclaim/data-validator-0", "--timeout=2m")
		in.addData()
		in.requireOnlyRollcallRemoved(in.deleteByLabel)
	})
}

func TestOlderCRDsAreRefused(t *testing.T) {
	t.Parallel()
	in := newNamespace(t)
	current := string(file(t, "crds.yaml"))
	withRevision := func(line string) (string, error) {
		text := regexp.MustCompile(`rollcall.dev/crd-revision: .*`).ReplaceAllString(current, line)
		return in.kubectl(text, "apply", "--server-side", "--force-conflicts", "--dry-run=server", "-f", "-")
	}
	for _, older := range []string{"", `rollcall.dev/crd-revision: "3"`} {
		require.EventuallyWithT(t, func(t *assert.CollectT) { // the API server loads a new policy with a delay
			out, _ := withRevision(older)
			assert.Equal(t, 2, strings.Count(out, "the cluster has a newer version of this CRD"), out)
		}, time.Minute, 500*time.Millisecond)
	}
	out, err := withRevision(`rollcall.dev/crd-revision: "100"`)
	require.NoError(t, err, out)
}
