//go:build integration && long

package integration

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// consensusSet returns the indexes of the chain's nodes whose keys are in the consensus set.
func consensusSet(t *testing.T, n *localnet.Network) (nodes []int) {
	t.Helper()
	power := n.Power(t, n.Height(0))
	for i := range n.Size() {
		if power[n.Node(i).ConsensusAddress] > 0 {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// recreateNetwork deletes the network and its lock, and creates a network from the edited spec.
func (w *world) recreateNetwork(t *testing.T, edit func(*v1alpha1.ValidatorNetworkSpec)) {
	t.Helper()
	spec := w.network(t).Spec
	spec.Token, spec.Wanted, spec.Retired = 0, 0, nil
	edit(&spec)
	require.NoError(t, w.networks().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	require.NoError(t, w.Objects(v1alpha1.LockResource).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	w.createNetwork(t, "demo", spec)
}

func (w *world) createNetwork(t *testing.T, name string, spec v1alpha1.ValidatorNetworkSpec) {
	t.Helper()
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec)
	require.NoError(t, err)
	w.CreateNetwork(t, name, object)
}

// claim annotates the shared StatefulSet as a run of the network demo does.
func (w *world) claim(t *testing.T, token int) {
	t.Helper()
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d",%q:"demo"}}}`, workload.TokenAnnotation, token, workload.NetworkAnnotation)
	_, err := w.Admin().AppsV1().StatefulSets(w.NS).Patch(t.Context(), "validator", types.MergePatchType, patch, metav1.PatchOptions{})
	require.NoError(t, err)
}

// untilSubmitted is the output of a plugin command that leaves once it has submitted its Job.
type untilSubmitted struct {
	strings.Builder
	leave context.CancelFunc
}

func (u *untilSubmitted) Write(p []byte) (int, error) {
	if strings.HasPrefix(string(p), "job ") {
		u.leave()
	}
	return u.Builder.Write(p)
}

// adminPlugin returns a function that runs the plugin in this process, as an administrator of the
// namespace. No kubelet runs the Jobs that it submits.
func (w *world) adminPlugin(t *testing.T, nodes string) func(args ...string) (string, error) {
	t.Helper()
	meta, all := metav1.ObjectMeta{Name: "administrator"}, []string{"*"}
	_, err := w.Admin().CoreV1().ServiceAccounts(w.NS).Create(t.Context(), &corev1.ServiceAccount{ObjectMeta: meta}, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = w.Admin().RbacV1().Roles(w.NS).Create(t.Context(), &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{APIGroups: all, Resources: all, Verbs: all}}}, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = w.Admin().RbacV1().RoleBindings(w.NS).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: meta.Name}, Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: meta.Name, Namespace: w.NS}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	for _, o := range kubetest.ReadManifest(t, root, "manifests", "base", "jobs.yaml") {
		w.Create(t, o)
	}
	kubeconfig := w.front(t, meta.Name, nodes)
	return func(args ...string) (string, error) {
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		out, command := &untilSubmitted{leave: leave}, cli.Command()
		command.SetOut(out)
		command.SetArgs(append(args, "--kubeconfig", kubeconfig, "-n", w.NS))
		err := command.ExecuteContext(ctx)
		return out.String(), err
	}
}

func TestMembersOfASharedStatefulSet(t *testing.T) {
	t.Parallel()
	w, n, g := onChain(t, localnet.Options{BlockTime: time.Second}, nil)
	pauseRollout(t, w)
	reconcile, plugin := w.reconciler(t), w.adminPlugin(t, g.URL)
	n.WaitSigned(10, 0, 1, 2, 3)
	three := []string{"validator-0", "validator-2", "validator-3"}

	t.Run("an edit of spec.retired during a run does not change who leaves", func(t *testing.T) {
		env := map[string]string{"OPERATION": "remove", "NAMES": "validator-1"}
		for _, name := range []string{"acquire-lock", "load-keys", "plan"} {
			w.must(t, name, "remove", env)
		}
		w.patchNetwork(t, `{"spec":{"retired":["validator-2"]}}`)
		for _, name := range []string{"unstake", "verify-consensus", "save-state", "release-lock"} {
			w.must(t, name, "remove", env)
		}
		require.Equal(t, []int{0, 2, 3}, consensusSet(t, n))
		require.Equal(t, three, w.network(t).Status.Members)
	})

	t.Run("clearing spec.retired is reported and moves no stake", func(t *testing.T) {
		w.patchNetwork(t, `{"spec":{"retired":[]}}`)
		e := reconcile(nil).is(t, 0, "none repaired")
		require.Contains(t, e.stdout, "kubectl rollcall reinstate validator-1")
		require.EqualValues(t, 1, g.sent.Load())
		require.Equal(t, three, w.network(t).Status.Members)
	})

	t.Run("a re-created network does not stake the removed validator", func(t *testing.T) {
		w.claim(t, 40)
		w.recreateNetwork(t, func(s *v1alpha1.ValidatorNetworkSpec) { s.Validators = 4 })
		for range 2 { // the first reconciliation records a roster
			reconcile(nil).is(t, 0, "contradicts the chain")
		}
		require.EqualValues(t, 1, g.sent.Load())

		w.patchNetwork(t, `{"spec":{"retired":["validator-1"]}}`)
		w.must(t, "run", "accept", map[string]string{"VALIDATORS": "3"})
		require.Equal(t, three, w.network(t).Status.Members)
		require.EqualValues(t, 41, w.network(t).Status.Token, "above the token of the StatefulSet")
	})

	t.Run("a retired validator needs no Secret, but reinstating it does", func(t *testing.T) {
		require.NoError(t, w.Admin().CoreV1().Secrets(w.NS).Delete(t.Context(), "validator-1-keys", metav1.DeleteOptions{}))
		w.must(t, "load-keys", "", map[string]string{"DRY_RUN": "true"})
		before := w.network(t).Generation
		_, err := plugin("reinstate", "validator-1")
		require.Equal(t, fault.Config, fault.CodeOf(err), "%v", err)
		require.ErrorContains(t, err, "validator-1-keys")
		require.Equal(t, before, w.network(t).Generation)
		w.createSecret(t, "validator-1-keys", w.held[1])
	})

	t.Run("reinstate changes nothing in a dry run, or while a run holds the lock", func(t *testing.T) {
		before := w.network(t).Generation
		out, err := plugin("reinstate", "validator-1", "--dry-run")
		require.NoError(t, err)
		require.Contains(t, out, "scale-up from 3 to 4: 0 pods to start, 1 transaction")
		w.must(t, "acquire-lock", "busy", nil)
		_, err = plugin("reinstate", "validator-1", "--lock-wait=0s")
		require.Equal(t, fault.LockBusy, fault.CodeOf(err), "%v", err)
		w.must(t, "release-lock", "busy", nil)
		require.Equal(t, before, w.network(t).Generation)
	})

	t.Run("reinstate clears the name and raises the count in one write", func(t *testing.T) {
		before := w.network(t).Generation
		out, err := plugin("reinstate", "validator-1", "--without-argo")
		require.ErrorContains(t, err, "stopped following job", out)
		net := w.network(t)
		require.Equal(t, before+1, net.Generation)
		require.Empty(t, roster.RetiredNames(net))
		require.EqualValues(t, 4, net.Spec.Wanted)
		jobs, err := w.Admin().BatchV1().Jobs(w.NS).List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err)
		require.Len(t, jobs.Items, 1)
		require.Contains(t, jobs.Items[0].Spec.Template.Spec.Containers[0].Env, corev1.EnvVar{Name: "ROLLCALL_VALIDATORS", Value: "4"})

		reconcile(nil).is(t, 0, "scale-up to 4")
		require.Equal(t, []int{0, 1, 2, 3}, consensusSet(t, n))
		require.EqualValues(t, 2, g.sent.Load())
	})

	t.Run("a killed replace whose new pod never starts removes no validator", func(t *testing.T) {
		env := map[string]string{"OPERATION": "replace", "NAMES": "validator-2"}
		for _, name := range []string{"acquire-lock", "load-keys", "plan", "release-lock"} {
			w.must(t, name, "replace", env)
		}
		p := w.start(t, "run", "repair", map[string]string{"VALIDATORS": "4", "TROUBLE_AFTER": "1s"})
		p.awaitPod(t, 4, true)
		w.patchStatus(t.Context(), w.pod(t, 4), `{"containerStatuses":[{"name":"node","state":{"waiting":{"reason":"ImagePullBackOff","message":"not found"}}}]}`)
		p.wait(t).is(t, 6)
		require.EqualValues(t, 4, w.network(t).Spec.Wanted)
		reconcile(nil).is(t, 0, "none repaired")
		require.Equal(t, []int{0, 1, 2, 3}, consensusSet(t, n))
		require.EqualValues(t, 2, g.sent.Load())
	})
}

// Each name is the index of its node, so that the RPC address follows a validator through the list.
func TestMembersWithAWorkloadEach(t *testing.T) {
	t.Parallel()
	kubetest.Start(t)
	w, n, g := worldOn(t, localnet.Options{BlockTime: time.Second}, setup{names: []string{"0", "1", "2", "3", "4"}, network: func(spec map[string]any) {
		chain := spec["chain"].(map[string]any)
		chain["rpc"] = strings.ReplaceAll(chain["rpc"].(string), "{ordinal}", "{name}")
		spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": []any{"0", "4", "1", "2", "3", "uninstalled"}}
		spec["keys"] = map[string]any{"secret": "{name}-keys"}
	}})
	w.createNode(t, "4")
	n.StartNode(4)
	w.podReady(t, "4-node-0")
	pauseRollout(t, w)
	reconcile := w.reconciler(t)
	n.WaitSigned(10, 0, 1, 2, 3)

	t.Run("an order that contradicts the chain moves no stake", func(t *testing.T) {
		for range 2 { // the first reconciliation records a roster
			e := reconcile(nil).is(t, 0, "contradicts the chain")
			require.NotContains(t, e.stdout, "ForeignValidator")
		}
		w.run(t, "run", "scale", map[string]string{"VALIDATORS": "4"}).is(t, 5, "move 4 after 3 in spec.workload.names")
		require.Zero(t, g.sent.Load())
	})

	t.Run("a validator with the wrong operator key is not retired", func(t *testing.T) {
		wrong := maps.Clone(w.held[2])
		wrong["operator.mnemonic"] = newKeys(t)["operator.mnemonic"]
		setKeys := func(data map[string][]byte) {
			require.NoError(t, w.Admin().CoreV1().Secrets(w.NS).Delete(t.Context(), "2-keys", metav1.DeleteOptions{}))
			w.createSecret(t, "2-keys", data)
		}
		setKeys(wrong)
		w.recreateNetwork(t, func(s *v1alpha1.ValidatorNetworkSpec) { s.Workload.Names = []string{"0", "1", "2", "3", "4"} })
		w.run(t, "run", "remove", map[string]string{"OPERATION": "remove", "NAMES": "2", "VERIFY_TIMEOUT": "5s"}).is(t, 2, "is staked by")
		require.Empty(t, w.network(t).Spec.Retired)

		setKeys(w.held[2])
		w.must(t, "run", "accept", map[string]string{"VALIDATORS": "4"})
		require.Equal(t, []string{"0", "1", "2", "3"}, w.network(t).Status.Members)
	})

	t.Run("a spare that is moved to the front displaces no member", func(t *testing.T) {
		w.patchNetwork(t, `{"spec":{"workload":{"names":["4","0","1","2","3"]}}}`)
		require.Contains(t, reconcile(nil).is(t, 0, "none repaired").stdout, "OrderChanged")
		require.Zero(t, g.sent.Load())
	})

	t.Run("an edit of the names during a run does not change who leaves", func(t *testing.T) {
		env := map[string]string{"OPERATION": "scale-down", "VALIDATORS": "3"}
		for _, name := range []string{"acquire-lock", "load-keys", "plan"} {
			w.must(t, name, "down", env)
		}
		w.patchNetwork(t, `{"spec":{"workload":{"names":["3","4","2","1","0"]}}}`)
		for _, name := range []string{"unstake", "verify-consensus", "scale", "wait-ready", "save-state", "release-lock"} {
			w.must(t, name, "down", env)
		}
		require.Equal(t, []int{0, 1, 2}, consensusSet(t, n))
		require.EqualValues(t, 1, g.sent.Load())
	})
}

func TestACopyMountsTheSecretOfItsOwnOrdinal(t *testing.T) {
	t.Parallel()
	w := newWorld(t, setup{names: []string{"0", "1", "2", "3", "4", "5"}, network: func(spec map[string]any) {
		spec["workload"] = map[string]any{"statefulSet": "{name}-node", "template": "1-node", "names": []any{"0", "1", "2", "3", "4"}}
		spec["keys"] = map[string]any{"secret": "{ordinal}-keys"}
	}})
	change := workload.WriteAuth{Token: 1, CheckLock: func(context.Context) error { return nil }}
	_, err := workload.New(w.Clients(t, "copy"), w.network(t)).ScaleTo(t.Context(), roster.Ordinals{0, 1, 2, 3, 4}, change)
	require.NoError(t, err)
	require.Equal(t, "4-keys", w.StatefulSet(t, "4-node").Spec.Template.Spec.Volumes[0].Secret.SecretName)

	w.patchNetwork(t, `{"spec":{"keys":{"secret":"1-keys"},"workload":{"names":["0","1","2","3","4","5"]}}}`)
	err = workload.New(w.Clients(t, "copy"), w.network(t)).DryRunScale(t.Context(), roster.Ordinals{0, 1, 2, 3, 4, 5})
	require.Equal(t, fault.Config, fault.CodeOf(err), "one Secret for all: %v", err)
}

func TestAStatefulSetBelongsToOneNetwork(t *testing.T) {
	t.Parallel()
	w := newWorld(t, setup{})
	w.createNetwork(t, "second", w.network(t).Spec)
	w.claim(t, 7)
	second := map[string]string{"NETWORK": "second"}
	w.run(t, "acquire-lock", "second", second).is(t, 5, "belongs to ValidatorNetwork demo")
	_, exists := w.lockHolder(t)
	require.False(t, exists)

	require.NoError(t, w.networks().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	require.Equal(t, "8", w.must(t, "acquire-lock", "second", second).message.Outputs["token"], "a renamed network continues above the StatefulSet's token")
}
