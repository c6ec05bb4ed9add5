package kubetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
)

// Decode returns the objects of a manifest.
func Decode(t testing.TB, text []byte) (all []*unstructured.Unstructured) {
	t.Helper()
	d := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096)
	for {
		o := &unstructured.Unstructured{}
		err := d.Decode(&o.Object)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		if len(o.Object) > 0 {
			all = append(all, o)
		}
	}
}

// ReadManifest returns the objects of a file.
func ReadManifest(t testing.TB, path ...string) []*unstructured.Unstructured {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return Decode(t, text)
}

// As gives an object another type, by its JSON.
func As[T any](t testing.TB, object any) *T {
	t.Helper()
	raw, err := json.Marshal(object)
	require.NoError(t, err)
	typed := new(T)
	require.NoError(t, json.Unmarshal(raw, typed))
	return typed
}

// Get reads an object that must exist.
func Get[T any](t testing.TB, objects dynamic.ResourceInterface, name string) *T {
	t.Helper()
	o, err := objects.Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return As[T](t, o)
}

// Create makes an object in the site's namespace.
func (s Site) Create(t testing.TB, o *unstructured.Unstructured) {
	t.Helper()
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	_, err := s.Objects(resource).Create(t.Context(), o, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
	require.NoError(t, err, "%s %s", o.GetKind(), o.GetName())
}

// CreateNetwork makes a ValidatorNetwork.
func (s Site) CreateNetwork(t testing.TB, name string, spec map[string]any) {
	t.Helper()
	s.Create(t, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "rollcall.dev/v1alpha1", "kind": "ValidatorNetwork", "metadata": map[string]any{"name": name}, "spec": spec,
	}})
}

// CreateStatefulSet makes one whose pods have the labels, and a container that never runs.
func (s Site) CreateStatefulSet(t testing.TB, name string, replicas int32, labels map[string]string, edit ...func(*appsv1.StatefulSetSpec)) {
	t.Helper()
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
	set.Spec.Replicas, set.Spec.Selector = &replicas, &metav1.LabelSelector{MatchLabels: labels}
	set.Spec.Template.Labels, set.Spec.Template.Spec.Containers = labels, []corev1.Container{{Name: "node", Image: "none"}}
	for _, e := range edit {
		e(&set.Spec)
	}
	_, err := s.Admin().AppsV1().StatefulSets(s.NS).Create(t.Context(), set, metav1.CreateOptions{})
	require.NoError(t, err)
}

// StatefulSet reads one that must exist.
func (s Site) StatefulSet(t testing.TB, name string) *appsv1.StatefulSet {
	t.Helper()
	set, err := s.Admin().AppsV1().StatefulSets(s.NS).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return set
}
