package hazard

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
)

// adviceForExample returns the findings for a fake cluster with the objects of an example, without the matches of a pattern.
func adviceForExample(t *testing.T, tool, removed string) string {
	t.Helper()
	read := func(name string) string {
		text, err := os.ReadFile("../../../examples/gitops/" + tool + "/" + name)
		require.NoError(t, err)
		return regexp.MustCompile(removed).ReplaceAllString(string(text), "")
	}
	files := []string{"cluster/nodes.yaml", "cluster/network.yaml", "cluster/health.yaml", "nodes/release.yaml"}
	ofChart, ofManifest := "labels: {helm.toolkit.fluxcd.io/name: chain}", "labels: {kustomize.toolkit.fluxcd.io/name: nodes}"
	var typed, custom []runtime.Object
	if tool == "argocd" {
		files, ofChart = []string{"cluster/chain.yaml"}, "annotations: {argocd.argoproj.io/tracking-id: 'chain:apps/StatefulSet:ns/x'}"
		ofManifest = ofChart
		typed = append(typed, parse[corev1.ConfigMap](t, read("health.yaml")+"metadata: {name: argocd-cm, namespace: argocd}"))
	}
	for _, name := range files {
		custom = append(custom, parse[unstructured.Unstructured](t, read(name)))
	}
	clients := fakeCluster(typed)
	clients.Dynamic = dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), custom...)
	node := func(name, metadata string, replicas int32) Node {
		set := parallelSet(t, "{containers: [{name: node}]}")
		set.ObjectMeta, set.Spec.Replicas = *parse[metav1.ObjectMeta](t, "{name: "+name+", "+metadata+"}"), &replicas
		n := NodeOf(name+"-0", set, nil)
		n.IsFollower = name != "validator"
		return n
	}
	n := parse[v1alpha1.ValidatorNetwork](t, read("network/network.yaml"))
	n.ObjectMeta = *parse[metav1.ObjectMeta](t, "{name: my-chain, "+ofManifest+"}")
	nodes := []Node{node("validator", ofChart, 4), node("sentry", ofChart, 2), node("rpc", ofManifest, 1)}
	conflicts := Find(t.Context(), clients, nodes)
	results := FindHealthCheckGaps(t.Context(), clients, n, []*appsv1.StatefulSet{nodes[0].StatefulSet, nodes[1].StatefulSet, nodes[2].StatefulSet})
	require.Empty(t, slices.Concat(unchecked(conflicts), unchecked(results)))
	var fixes []string
	for _, f := range slices.Concat(certain(conflicts), certain(results)) {
		fixes = append(fixes, f.Advice.String())
	}
	return strings.Join(fixes, "\n")
}

func TestEachSettingThatIsRemovedFromAnExampleIsNamed(t *testing.T) {
	t.Parallel()
	for tool, cases := range map[string]map[string]string{
		"flux": {
			`disableWait: true`:             "upgrade: {disableWait: true}",
			`strategy: \{name.*`:            "upgrade: {strategy: {name: RetryOnFailure}}",
			`  postRenderers:\n(    .*\n)*`: "spec: {updateStrategy: null}",
			`    ignore:\n(      .*\n)*`:    "driftDetection: {ignore: [{paths: [/spec/replicas], target: {kind: StatefulSet, name: validator}}]}",
			`/spec/replicas, `:              "ignore: [{paths: [/spec/replicas], target: {kind: StatefulSet, name: rpc}}]",
			`, /spec/updateStrategy`:        "ignore: [{paths: [/spec/updateStrategy], target: {kind: StatefulSet, name: rpc}}]",
			`- .*ValidatorNetwork, name.*`:  "healthChecks for ValidatorNetwork my-chain",
			`- .*name: sentry, .*`:          "healthChecks: {apiVersion: apps/v1, kind: StatefulSet, name: sentry",
			`- .*HelmRelease, name.*`:       "healthChecks: {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: chain",
			`dependsOn: .*`:                 "dependsOn: [{name: nodes}]",
			`(?s)  healthCheckExprs:.*`:     "healthCheckExprs for StatefulSet",
			`templates: roll`:               "drift: {templates: roll}",
		},
		"argocd": {
			`- .*/spec/updateStrategy.*`:    "name: sentry, jsonPointers: [/spec/updateStrategy]",
			`- .*name: validator, .*`:       "name: validator, jsonPointers: [/spec/replicas]",
			`- .*name: rpc, .*`:             "name: rpc, jsonPointers: [/spec/replicas]",
			`RespectIgnoreDifferences=true`: "syncOptions: [RespectIgnoreDifferences=true]",
			`limit: -1`:                     "retry: {limit: -1, refresh: true}",
			`refresh: true`:                 "retry: {limit: -1, refresh: true}",
			`_ValidatorNetwork`:             "resource.customizations.health.rollcall.dev_ValidatorNetwork",
			`_StatefulSet`:                  "resource.customizations.health.apps_StatefulSet",
		},
	} {
		require.Empty(t, adviceForExample(t, tool, ""), tool)
		for removed, want := range cases {
			assert.Contains(t, adviceForExample(t, tool, removed), want, "%s without %s", tool, removed)
		}
	}
}

// A run may not read the tool's objects, and must not warn of settings that it has not seen.
func TestAnUnreadableToolIsNoFinding(t *testing.T) {
	t.Parallel()
	set := parallelSet(t, "{containers: [{name: node}]}")
	set.Labels = map[string]string{"helm.toolkit.fluxcd.io/name": "chain"}
	clients := fakeCluster(nil)
	clients.Dynamic = dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(),
		map[schema.GroupVersionResource]string{helmRelease.resource: "HelmReleaseList"})
	r := Find(t.Context(), clients, nodesOf(set))
	require.Empty(t, certain(r))
	require.Len(t, unchecked(r), 1)
}

func TestSyncOptionsThatBypassAnApplyAreNamed(t *testing.T) {
	t.Parallel()
	set := parallelSet(t, "{containers: [{name: node}]}")
	set.Annotations = map[string]string{"argocd.argoproj.io/tracking-id": "chain:apps/StatefulSet:ns/x", syncOptionsAnnotation: "Prune=false, Force=true"}
	clients := fakeCluster(nil)
	clients.Dynamic = dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), parse[unstructured.Unstructured](t,
		"{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: chain}, spec: {syncPolicy: {syncOptions: [Replace=true]}}}"))
	var fixes []string
	for _, f := range certain(Find(t.Context(), clients, nodesOf(set))) {
		if f.Severity == diag.Failed {
			fixes = append(fixes, f.Advice.String())
		}
	}
	require.Subset(t, fixes, []string{
		"remove Replace=true from its syncPolicy.syncOptions",
		"remove Force=true from the annotation argocd.argoproj.io/sync-options in the StatefulSet's manifest",
	})
}
