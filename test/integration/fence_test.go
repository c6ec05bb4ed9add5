//go:build integration

package integration

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestAHandoverOutNeedsAFenceOrAConfirmation(t *testing.T) {
	t.Parallel()
	const refusal = "cannot be fenced"
	named := setup{names: []string{"alice", "bob", "carol", "dave", "erin", "frank"}}
	named.network = func(spec map[string]any) {
		spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": []any{"alice", "bob", "carol", "dave"}}
		spec["keys"] = map[string]any{"secret": "{name}-keys"}
	}
	patching := func(name, patch string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			t.Helper()
			_, err := w.Admin().AppsV1().StatefulSets(w.NS).Patch(t.Context(), name, types.JSONPatchType, []byte(patch), metav1.PatchOptions{})
			require.NoError(t, err)
		}
	}
	for name, c := range map[string]struct {
		setup  setup
		change func(*testing.T, *world)
		cause  string // empty if the handover needs no confirmation
	}{
		"a shared StatefulSet is refused": {cause: "StatefulSet of its own"},
		"a template for new validators is refused": {setup: named, cause: "spec.workload.template", change: func(t *testing.T, w *world) {
			t.Helper()
			w.patchNetwork(t, `{"spec":{"workload":{"template":"bob-node"}}}`)
		}},
		"a StatefulSet that Rollcall may not patch is refused": {setup: named, cause: "forbidden", change: func(t *testing.T, w *world) {
			t.Helper()
			w.withoutVerb(t, "statefulsets", "patch")
		}},
		"a StatefulSet of its own needs no confirmation": {setup: named},
		"rollcall-node needs no confirmation": {
			change: patching("validator", `[{"op":"add","path":"/spec/template/spec/containers/0/command","value":["rollcall-node","run","--"]}]`)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, c.setup)
			validator, statefulSet := "validator-0", "validator"
			if c.setup.names != nil {
				validator, statefulSet = "alice", "alice-node"
			}
			if c.change != nil {
				c.change(t, w)
			}
			before := w.StatefulSet(t, statefulSet).Generation
			out := map[string]string{"OPERATION": "handover", "NAMES": validator, "SIDE": "out", "DRY_RUN": "true"}
			// This world has no chain, so a plan that passes the check fails at its first query.
			requirePasses := func() { w.run(t, "plan", "dry", out).is(t, 75) }
			if c.cause == "" {
				requirePasses()
			} else {
				w.run(t, "plan", "dry", out).is(t, 5, refusal, c.cause, "--without-fence")
				out["WITHOUT_FENCE"] = "true"
				requirePasses()
			}
			require.Equal(t, before, w.StatefulSet(t, statefulSet).Generation)
		})
	}
}

// withoutVerb takes a permission from every Role of the namespace.
func (w *world) withoutVerb(t *testing.T, resource, verb string) {
	t.Helper()
	roles, err := w.Admin().RbacV1().Roles(w.NS).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	for _, role := range roles.Items {
		for i, rule := range role.Rules {
			if slices.Contains(rule.Resources, resource) {
				role.Rules[i].Verbs = append(slices.DeleteFunc(rule.Verbs, func(v string) bool { return v == verb }), "get")
			}
		}
		_, err := w.Admin().RbacV1().Roles(w.NS).Update(t.Context(), &role, metav1.UpdateOptions{})
		require.NoError(t, err)
	}
}
