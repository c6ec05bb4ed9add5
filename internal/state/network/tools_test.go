//go:build integration

package network_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// team is people who keep one network in Git, and apply it with one tool.
type team struct {
	site
	name  string
	store *network.Store
	token int64
	facts network.CountInputs
	last  []byte // manifest that was applied before
}

func newTeam(t *testing.T, s site, name string) *team {
	t.Helper()
	return &team{site: s, name: name, store: s.storeOf(t, name)}
}

func (s site) storeOf(t *testing.T, name string) *network.Store {
	t.Helper()
	return network.Open(s.Clients(t, "rollcall"), name)
}

func (g *team) manifest(t *testing.T, number int) []byte {
	t.Helper()
	m := manifest(number)
	m["metadata"] = map[string]any{"name": g.name, "namespace": g.NS}
	m["spec"].(map[string]any)["chain"].(map[string]any)["rpc"] = "http://{pod}"
	m["spec"].(map[string]any)["stake"] = map[string]any{"amount": "1stake"}
	b, err := json.Marshal(m)
	require.NoError(t, err)
	return b
}

// kubectl runs the real one, with a manifest in the file.
func (g *team) kubectl(t *testing.T, manifest []byte, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if manifest != nil {
		file := filepath.Join(t.TempDir(), "network.json")
		require.NoError(t, os.WriteFile(file, manifest, 0o600))
		args = append(args, "-f", file)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(filepath.Dir(g.Kubeconfig()), "bin", "kubectl"),
		append([]string{"--kubeconfig", g.Kubeconfig(), "-n", g.NS}, args...)...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "kubectl %v: %s", args, out)
}

func (g *team) patch(t *testing.T, kind types.PatchType, body []byte, o metav1.PatchOptions) {
	t.Helper()
	_, err := g.objects().Patch(t.Context(), g.name, kind, body, o)
	require.NoError(t, err)
}

func (g *team) object(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	u, err := g.objects().Get(t.Context(), g.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	require.NoError(t, err)
	return u
}

// deployments are the requests that tools make to apply a manifest.
var deployments = map[string]func(*testing.T, *team, []byte){
	"kubectl apply":               func(t *testing.T, g *team, m []byte) { g.kubectl(t, m, "apply") },
	"kubectl apply --server-side": func(t *testing.T, g *team, m []byte) { g.kubectl(t, m, "apply", "--server-side") },
	"kubectl apply --server-side --force-conflicts": func(t *testing.T, g *team, m []byte) {
		g.kubectl(t, m, "apply", "--server-side", "--force-conflicts")
	},
	"kubectl replace": func(t *testing.T, g *team, m []byte) {
		if g.object(t) == nil {
			g.kubectl(t, m, "create")
			return
		}
		g.kubectl(t, m, "replace")
	},
	"Flux": func(t *testing.T, g *team, m []byte) { // what kubectl wrote is its own first
		if u := g.object(t); u != nil {
			fields, ours := u.GetManagedFields(), false
			for i, e := range fields {
				if strings.HasPrefix(e.Manager, "kubectl") && e.Subresource == "" {
					fields[i].Manager, fields[i].Operation, ours = "kustomize-controller", metav1.ManagedFieldsOperationApply, true
				}
			}
			if ours {
				body, err := json.Marshal([]any{map[string]any{"op": "replace", "path": "/metadata/managedFields", "value": fields}})
				require.NoError(t, err)
				g.patch(t, types.JSONPatchType, body, metav1.PatchOptions{FieldManager: "kustomize-controller"})
			}
		}
		g.patch(t, types.ApplyPatchType, m, metav1.PatchOptions{FieldManager: "kustomize-controller", Force: new(true)})
	},
	"Argo CD": func(t *testing.T, g *team, m []byte) { g.kubectl(t, m, "apply", "--field-manager=argocd-controller") },
	"Argo CD, ServerSideApply=true": func(t *testing.T, g *team, m []byte) {
		g.patch(t, types.ApplyPatchType, m, metav1.PatchOptions{FieldManager: "argocd-controller", Force: new(true)})
	},
	"Argo CD, Replace=true": func(t *testing.T, g *team, m []byte) {
		var o unstructured.Unstructured
		require.NoError(t, json.Unmarshal(m, &o.Object))
		now := g.object(t)
		if now == nil {
			_, err := g.objects().Create(t.Context(), &o, metav1.CreateOptions{FieldManager: "argocd-controller"})
			require.NoError(t, err)
			return
		}
		o.SetResourceVersion(now.GetResourceVersion())
		_, err := g.objects().Update(t.Context(), &o, metav1.UpdateOptions{FieldManager: "argocd-controller"})
		require.NoError(t, err)
	},
	"Helm 3": func(t *testing.T, g *team, m []byte) { // the difference of two manifests
		before := g.last
		g.last = m
		if before == nil {
			var o unstructured.Unstructured
			require.NoError(t, json.Unmarshal(m, &o.Object))
			_, err := g.objects().Create(t.Context(), &o, metav1.CreateOptions{FieldManager: "helm"})
			require.NoError(t, err)
			return
		}
		p, err := jsonpatch.CreateMergePatch(before, m)
		require.NoError(t, err)
		if string(p) != "{}" {
			g.patch(t, types.MergePatchType, p, metav1.PatchOptions{FieldManager: "helm"})
		}
	},
	"Helm 4": func(t *testing.T, g *team, m []byte) {
		g.patch(t, types.ApplyPatchType, m, metav1.PatchOptions{FieldManager: "helm"})
	},
}

func (g *team) get(t *testing.T) *v1alpha1.ValidatorNetwork {
	t.Helper()
	n, err := g.store.Get(t.Context())
	require.NoError(t, err)
	return n
}

// run is a run to a number, by hand.
func (g *team) run(t *testing.T, number int) {
	t.Helper()
	g.token++
	n, err := g.store.SetMembership(t.Context(), g.token, firstMembers(number))
	require.NoError(t, err)
	g.facts = network.CountInputs{RunningValidators: int32(number), LockToken: g.token}
	require.EqualValues(t, number, n.Spec.Validators, "who reads the number there finds the run's")
}

// look is reconcile: it has a new wish run, and notes what it sees.
func (g *team) look(t *testing.T) int {
	t.Helper()
	if w := network.ResolveDesiredCount(g.get(t), g.facts); w.ChangedBy != nil {
		g.run(t, int(w.Count))
	}
	_, err := g.store.UpdateStatusAndCount(t.Context(), g.token, g.facts, func(*v1alpha1.ValidatorNetwork) bool { return false })
	require.NoError(t, err)
	n := g.get(t)
	require.False(t, network.NeedsCountSync(n, g.facts), "one look is enough")
	return int(network.ResolveDesiredCount(n, g.facts).Count)
}

// Git says 4, and a run by hand has made it 5; then each tool does what teams do with it,
// on a real API server. No tool meets an error.
func TestToolsOnARealAPIServer(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	i := 0
	for tool, apply := range deployments {
		i++
		name := fmt.Sprintf("team-%d", i)
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			g := newTeam(t, s, name)
			same := func(number, want int, what string) {
				t.Helper()
				apply(t, g, g.manifest(t, number))
				require.Equal(t, want, g.look(t), what)
			}
			same(4, 4, "created")
			g.run(t, 5)
			same(4, 5, "an old manifest")
			same(4, 5, "and again")
			same(6, 6, "a changed one")
			same(6, 6, "and again")
			same(0, 6, "the line is taken out")
			same(6, 6, "the line is back")
			g.kubectl(t, nil, "scale", "vnet/"+name, "--replicas=4")
			require.Equal(t, 4, g.look(t), "a scale")
			same(6, 4, "an old manifest after a scale")
			g.kubectl(t, nil, "scale", "vnet/"+name, "--replicas=6")
			require.Equal(t, 6, g.look(t), "a scale to what the manifest says anyway")
			g.kubectl(t, nil, "patch", "vnet/"+name, "--type=merge", "-p", `{"spec":{"validators":7}}`)
			require.Equal(t, 7, g.look(t), "a hand")
			same(6, 7, "an old manifest after a hand")
		})
	}
	t.Run("kubectl replace --force", func(t *testing.T) {
		t.Parallel()
		g := newTeam(t, s, "anew")
		g.kubectl(t, g.manifest(t, 4), "create")
		require.Equal(t, 4, g.look(t))
		g.run(t, 5)
		g.kubectl(t, g.manifest(t, 4), "replace", "--force")
		require.Zero(t, g.get(t).Status.Wanted, "another object")
		require.Equal(t, 5, g.look(t), "what runs stays")
	})
	t.Run("kubectl edit", func(t *testing.T) {
		t.Parallel()
		g := newTeam(t, s, "edited")
		g.kubectl(t, g.manifest(t, 4), "apply", "--server-side")
		require.Equal(t, 4, g.look(t))
		editor := filepath.Join(t.TempDir(), "editor")
		require.NoError(t, os.WriteFile(editor, []byte("sed -i 's/^  validators: 4$/  validators: 7/' \"$1\"\n"), 0o600))
		t.Run("7", func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, filepath.Join(filepath.Dir(g.Kubeconfig()), "bin", "kubectl"), "--kubeconfig", g.Kubeconfig(), "-n", g.NS, "edit", "vnet/edited")
			cmd.Env = append(os.Environ(), "EDITOR=/bin/sh "+editor)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
		})
		require.Equal(t, 7, g.look(t))
		deployments["Flux"](t, g, g.manifest(t, 4))
		require.Equal(t, 7, g.look(t), "a tool puts an old number back")
	})
}

// An edit that needs no run is answered, and so is one that a run has failed after.
func TestEveryEditIsAnswered(t *testing.T) {
	t.Parallel()
	g := newTeam(t, newSite(t), "demo")
	g.run(t, 4)
	_, err := g.store.UpdateStatus(t.Context(), g.token, func(n *v1alpha1.ValidatorNetwork) bool {
		network.BeginOperation(n, v1alpha1.Operation{Type: "scale-up", Validators: 4, Run: v1alpha1.RunReference{UID: "a"}, Token: g.token}, time.Now())
		network.SetReady(n, true, "AllSigning", "all sign")
		return true
	})
	require.NoError(t, err)
	answered := func(what string) {
		t.Helper()
		n := g.get(t)
		require.Equal(t, n.Generation, n.Status.ObservedGeneration, what)
		for _, c := range n.Status.Conditions {
			require.Equal(t, n.Generation, c.ObservedGeneration, "%s: %s", what, c.Type)
		}
	}
	answered("a run that begins")
	g.run(t, 5)
	answered("a run's own change")
	g.patch(t, types.MergePatchType, []byte(`{"spec":{"safety":{"unjail":true}}}`), metav1.PatchOptions{})
	_, err = g.store.UpdateStatus(t.Context(), g.token, func(n *v1alpha1.ValidatorNetwork) bool {
		return network.FailOperation(n, "a", "stake", "Chain", remedy.Text("no funds"), time.Now())
	})
	require.NoError(t, err)
	answered("a run that fails")
}
