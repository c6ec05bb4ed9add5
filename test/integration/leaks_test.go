//go:build integration

package integration

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/leaks"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// kinds of objects that steps write, or make others write.
var kinds = []schema.GroupVersionResource{
	v1alpha1.NetworkResource, v1alpha1.LockResource,
	{Version: "v1", Resource: "events"}, {Version: "v1", Resource: "pods"}, {Version: "v1", Resource: "configmaps"},
	{Group: "apps", Version: "v1", Resource: "statefulsets"}, {Group: "apps", Version: "v1", Resource: "controllerrevisions"},
	{Group: "batch", Version: "v1", Resource: "jobs"}, {Group: "coordination.k8s.io", Version: "v1", Resource: "leases"},
}

// filesIn reads the files of a folder and those below it, as far as they can be read.
func filesIn(dir string) map[string]string {
	all := map[string]string{}
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if raw, err := os.ReadFile(path); err == nil {
			all[filepath.Base(path)] = string(raw)
		}
		return nil
	})
	return all
}

// leftBehind is all that the world's runs and nodes have written, but for the Secrets.
func (w *world) leftBehind(t *testing.T, n *localnet.Network) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, kind := range kinds {
		l, err := w.Objects(kind).List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err, kind.Resource)
		raw, err := json.Marshal(l)
		require.NoError(t, err)
		all[kind.Resource] = string(raw)
	}
	for i, p := range w.processes {
		name := fmt.Sprintf(" of run %d", i)
		<-p.done
		all["log"+name], all["output"+name] = p.err.String(), p.out.String()
		for file, content := range p.left {
			all[file+name] = content
		}
	}
	for i := range n.Size() {
		if raw, err := os.ReadFile(n.LogPath(i)); err == nil { // one that never ran has none
			all[fmt.Sprintf("node %d", i)] = string(raw)
		}
	}
	return all
}

// requireNoKeyShows looks for every key that a Secret of the world ever held. That the search
// finds one is shown by one that is planted.
func (w *world) requireNoKeyShows(t *testing.T, n *localnet.Network) {
	t.Helper()
	forms := map[string]string{}
	for i, data := range w.held {
		maps.Copy(forms, leaks.Forms(fmt.Sprintf("Secret %d", i), data))
	}
	objects := w.Admin().CoreV1().ConfigMaps(w.NS)
	_, err := objects.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "planted"}, BinaryData: map[string][]byte{"key": w.held[0][keyEntry]}}, metav1.CreateOptions{})
	require.NoError(t, err)
	require.Contains(t, leaks.Find(w.leftBehind(t, n), "", forms), "Secret 0 "+keyEntry+" as a Secret has it in configmaps")
	require.NoError(t, objects.Delete(t.Context(), "planted", metav1.DeleteOptions{}))

	all := w.leftBehind(t, n)
	address := w.network(t).Status.Roster[0].Address
	for _, place := range []string{"validatornetworks", "events", "log of run", "termination-log of run", "node "} { // what is public is there
		require.NotEmpty(t, leaks.Find(all, place, map[string]string{"an address": address, "the chain": n.ChainID, "the network": "demo", "an ending": `"step":`}), place)
	}
	require.Empty(t, leaks.Find(all, "", forms))
}
