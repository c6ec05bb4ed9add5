//go:build integration

package manifests

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// Everything that is applied has only fields that the API server knows, with
// values that it accepts, and every pod that comes of it passes Pod Security
// "restricted". Argo's own objects are checked by argo lint.
func TestEveryOverlayIsAcceptedAndRestricted(t *testing.T) {
	t.Parallel()
	cp := kubetest.Start(t)
	cp.ApplyCRDs(t, filepath.Join(root, "manifests", "crds"))
	ns := cp.NewNamespace(t, map[string]string{"pod-security.kubernetes.io/enforce": "restricted"})
	mapper := served(t, cp.Config(), v1alpha1.NetworkKind, v1alpha1.LockKind)

	dirs, err := filepath.Glob(filepath.Join(root, "manifests", "overlays", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, dirs)
	for _, dir := range append(dirs, filepath.Join(root, "manifests", "base"), documentedExample(t)) {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			pods := 0
			for _, o := range kubetest.Decode(t, render(t, dir)) {
				what := fmt.Sprintf("%s %s", o.GetKind(), o.GetName())
				for _, template := range podTemplates(t, o) {
					pods++
					requirePod(t, cp.Admin(), ns, what, template)
				}
				if o.GroupVersionKind().Group == "argoproj.io" {
					continue
				}
				mapping, err := mapper.RESTMapping(o.GroupVersionKind().GroupKind(), o.GroupVersionKind().Version)
				require.NoError(t, err, what)
				resource := dynamic.ResourceInterface(dynamic.NewForConfigOrDie(cp.Config()).Resource(mapping.Resource))
				if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
					o.SetNamespace(ns)
					resource = dynamic.NewForConfigOrDie(cp.Config()).Resource(mapping.Resource).Namespace(ns)
				}
				_, err = resource.Create(t.Context(), o, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict})
				if !apierrors.IsAlreadyExists(err) {
					require.NoError(t, err, what)
				}
			}
			require.Positive(t, pods)
		})
	}
}

// documentedExample is the installation that the guides describe, as their reader makes it.
func documentedExample(t *testing.T) string {
	t.Helper()
	dir := besideManifests(t, "my-chain")
	for name, page := range map[string]string{"kustomization.yaml": "install.md", "network.yaml": "adopt-a-network.md"} {
		guide, err := os.ReadFile(filepath.Join(root, "docs", "guides", page))
		require.NoError(t, err)
		_, after, ok := strings.Cut(string(guide), "`my-chain/"+name+"`")
		require.True(t, ok, "%s does not describe %s", page, name)
		_, after, _ = strings.Cut(after, "```yaml\n")
		text, _, ok := strings.Cut(after, "```")
		require.True(t, ok)
		// The guide keeps the network in another kustomization.
		text = strings.Replace(text, "resources:\n  - ../manifests/base\n", "resources:\n  - ../manifests/base\n  - network.yaml\n", 1)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

// served maps kinds to resources, once the API server's discovery tells of ours:
// it does a moment after they are established.
func served(t *testing.T, config *rest.Config, ours ...schema.GroupVersionKind) (mapper meta.RESTMapper) {
	t.Helper()
	client := discovery.NewDiscoveryClientForConfigOrDie(config)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		groups, err := restmapper.GetAPIGroupResources(client)
		require.NoError(c, err)
		mapper = restmapper.NewDiscoveryRESTMapper(groups)
		for _, kind := range ours {
			_, err := mapper.RESTMapping(kind.GroupKind(), kind.Version)
			require.NoError(c, err)
		}
	}, 2*time.Minute, 100*time.Millisecond)
	return mapper
}

// podTemplates are the pods that will come of an object, also those that Argo
// makes of a workflow's templates.
func podTemplates(t *testing.T, o *unstructured.Unstructured) (out []corev1.PodSpec) {
	t.Helper()
	spec := func(fields ...string) {
		m, ok, err := unstructured.NestedMap(o.Object, fields...)
		require.NoError(t, err)
		require.True(t, ok, "%s %s has no %v", o.GetKind(), o.GetName(), fields)
		out = append(out, *kubetest.As[corev1.PodSpec](t, m))
	}
	switch o.GetKind() {
	case "StatefulSet", "Deployment", "Job", "DaemonSet":
		spec("spec", "template", "spec")
	case "CronJob":
		spec("spec", "jobTemplate", "spec", "template", "spec")
	case "WorkflowTemplate":
		for _, template := range kubetest.As[wfv1.WorkflowTemplate](t, o.Object).Spec.Templates {
			if template.Container == nil {
				continue
			}
			spec := corev1.PodSpec{SecurityContext: template.SecurityContext, Volumes: template.Volumes, Containers: []corev1.Container{*template.Container}}
			spec.Containers[0].Name = "main"
			for _, sidecar := range template.Sidecars {
				spec.Containers = append(spec.Containers, sidecar.Container)
			}
			out = append(out, byArgo(t, regexp.MustCompile(`\{\{=.*`).ReplaceAllString(template.PodSpecPatch, "null"), spec))
		}
		require.NotEmpty(t, out)
	}
	return out
}

// byArgo adds what a stock controller adds to a workflow's pod, its own containers without
// a security context, and patches the pod as the workflow says: newInitContainer,
// newWaitContainer and ApplyPodSpecPatch of Argo's workflow/controller and workflow/util.
func byArgo(t *testing.T, patch string, pod corev1.PodSpec) corev1.PodSpec {
	t.Helper()
	pod.InitContainers = append(pod.InitContainers, corev1.Container{Name: "init", Image: "argoexec"})
	pod.Containers = append([]corev1.Container{{Name: "wait", Image: "argoexec"}}, pod.Containers...)
	before, err := json.Marshal(pod)
	require.NoError(t, err)
	change, err := yaml.YAMLToJSON([]byte(patch))
	require.NoError(t, err)
	after, err := strategicpatch.StrategicMergePatch(before, change, corev1.PodSpec{})
	require.NoError(t, err)
	var patched corev1.PodSpec
	require.NoError(t, json.Unmarshal(after, &patched))
	require.Len(t, patched.Containers, len(pod.Containers), "the patch names a container that isn't there")
	return patched
}

func requirePod(t *testing.T, c kubernetes.Interface, ns, what string, spec corev1.PodSpec) {
	t.Helper()
	spec.ServiceAccountName = "" // it isn't there
	for _, list := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			list[i].VolumeMounts = nil // some volumes are the StatefulSet's or Argo's to add
		}
	}
	_, err := c.CoreV1().Pods(ns).Create(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "pod-"}, Spec: spec,
	}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	require.NoError(t, err, "a pod of %s", what)
}
