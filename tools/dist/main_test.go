package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

const digest = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

var release = source{
	manifests: filepath.Join("..", "..", "manifests"), image: "registry.example/rollcall", digest: digest, version: "v1.2.3", namespace: "rollcall",
}

// rendered are the plain manifests of this checkout.
var rendered = sync.OnceValues(func() (map[string][]byte, error) { return render(release) })

func file(t *testing.T, name string) []byte {
	t.Helper()
	all, err := rendered()
	require.NoError(t, err)
	require.Contains(t, all, name)
	return all[name]
}

func files(t *testing.T) (install, argo []byte) {
	t.Helper()
	return file(t, "install-namespaced.yaml"), file(t, "install-argo.yaml")
}

func objects(t *testing.T, raw []byte) (out []unstructured.Unstructured) {
	t.Helper()
	for doc := range bytes.SplitSeq(raw, []byte("\n---\n")) {
		var o unstructured.Unstructured
		require.NoError(t, yaml.Unmarshal(doc, &o.Object))
		out = append(out, o)
	}
	return out
}

func TestOnlyOneOfTheFilesNeedsArgo(t *testing.T) {
	t.Parallel()
	install, argo := files(t)
	all := objects(t, install)
	for _, o := range all {
		require.NotEqual(t, "argoproj.io", o.GroupVersionKind().Group, o.GetName())
	}
	var names []string
	for _, o := range objects(t, argo) {
		require.Equal(t, "argoproj.io", o.GroupVersionKind().Group, o.GetName())
		names = append(names, o.GetName())
	}
	require.Subset(t, names, []string{"scale-up", "scale-down", "repair", "backup-state", "restore-state"})
	for _, raw := range [][]byte{install, argo} {
		require.Contains(t, string(raw), "image: registry.example/rollcall@"+digest)
		require.NotRegexp(t, `(?m)image: rollcall\b`, string(raw))
	}
}

// The sed that the files' own first lines tell.
func TestOneReplacementChangesTheNamespace(t *testing.T) {
	t.Parallel()
	install, argo := files(t)
	for _, raw := range [][]byte{install, argo} {
		require.Contains(t, string(raw), "sed 's/rollcall # namespace/my-chain/'")
		for _, o := range objects(t, bytes.ReplaceAll(raw, []byte("rollcall # namespace"), []byte("my-chain"))) {
			require.Equal(t, "my-chain", o.GetNamespace(), "%s %s", o.GetKind(), o.GetName())
			subjects, _, err := unstructured.NestedSlice(o.Object, "subjects")
			require.NoError(t, err)
			for _, s := range subjects {
				require.Equal(t, "my-chain", s.(map[string]any)["namespace"], o.GetName())
			}
		}
	}
}

// kubectl apply keeps a whole copy of an object in an annotation, which the API
// server bounds.
func TestEveryObjectFitsIntoTheAnnotationOfKubectlApply(t *testing.T) {
	t.Parallel()
	const limit = 256 << 10
	install, argo := files(t)
	for _, o := range slices.Concat(objects(t, file(t, "crds.yaml")), objects(t, install), objects(t, argo)) {
		raw, err := o.MarshalJSON()
		require.NoError(t, err)
		require.Less(t, len(raw), limit/2, "%s %s", o.GetKind(), o.GetName())
	}
}

func TestFilesAreWrittenBesideEachOther(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, write(source{manifests: filepath.Join("..", "..", "manifests"), image: "x", digest: digest, version: "v1.2.3", namespace: "net"}, dir))
	require.FileExists(t, filepath.Join(dir, "rollcall-1.2.3.tgz"))
	for _, name := range []string{"install-namespaced.yaml", "install-argo.yaml"} {
		raw, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, string(raw), "namespace: net # namespace\n")
		require.NotContains(t, string(raw), "%!", "a broken format")
	}
}

func TestThePackagedChartHasTheVersionAndTheImageOfTheRelease(t *testing.T) {
	t.Parallel()
	archive, err := packageChart(release)
	require.NoError(t, err)
	content := unpacked(t, archive)
	require.Contains(t, content["rollcall/Chart.yaml"], "\nversion: 1.2.3\nappVersion: v1.2.3\n")
	require.Contains(t, content["rollcall/Chart.yaml"], digest)
	require.Contains(t, content["rollcall/values.yaml"], "  repository: registry.example/rollcall\n")
	require.Contains(t, content, "rollcall/crds/validatornetworks.rollcall.dev.yaml")
}

// unpacked returns the files of a .tar.gz archive by name.
func unpacked(t *testing.T, archive []byte) map[string]string {
	t.Helper()
	uncompressed, err := gzip.NewReader(bytes.NewReader(archive))
	require.NoError(t, err)
	content := map[string]string{}
	for r := tar.NewReader(uncompressed); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		content[header.Name] = string(text)
	}
	return content
}
