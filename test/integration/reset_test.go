//go:build integration

package integration

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/localnet"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// user runs the plugin as an administrator of the namespace.
type user struct{ kubeconfig string }

func (w *world) administrator(t *testing.T, nodes string) user {
	t.Helper()
	name := metav1.ObjectMeta{Name: "administrator"}
	_, err := w.Admin().CoreV1().ServiceAccounts(w.NS).Create(t.Context(), &corev1.ServiceAccount{ObjectMeta: name}, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = w.Admin().RbacV1().RoleBindings(w.NS).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: name, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "cluster-admin"},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: name.Name, Namespace: w.NS}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	return user{w.front(t, name.Name, nodes)}
}

// try returns the output of a command, followed by its error. It answers no to a question.
func (u user) try(t *testing.T, command string) (string, fault.Code) {
	t.Helper()
	var out bytes.Buffer
	c := cli.Command()
	c.SetIn(strings.NewReader("no\n"))
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append(strings.Fields(command), "--kubeconfig", u.kubeconfig))
	err := c.ExecuteContext(t.Context())
	return fmt.Sprint(&out, err), fault.CodeOf(err)
}

func (u user) run(t *testing.T, command string, want fault.Code, prints ...string) {
	t.Helper()
	out, code := u.try(t, command)
	t.Logf("$ %s\n%s", command, out)
	require.Equal(t, want, code)
	for _, text := range prints {
		require.Contains(t, out, text)
	}
}

// patchAsRun writes to the network with Rollcall's field manager.
func (w *world) patchAsRun(t *testing.T, patch string, subresource ...string) {
	t.Helper()
	_, err := w.networks().Patch(t.Context(), "demo", types.MergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: "rollcall"}, subresource...)
	require.NoError(t, err)
}

// recordUpgrade writes what an upgrade of a previous chain has left.
func (w *world) recordUpgrade(t *testing.T, height int, previousImage string) {
	t.Helper()
	w.patchAsRun(t, `{"spec":{"upgrades":[{"name":"v2","image":"chain:v2"}]}}`)
	w.patchAsRun(t, fmt.Sprintf(`{"status":{"upgrades":[{"name":"v2","height":%d,"image":"chain:v2","applied":true,"previousImages":[%q]}]}}`,
		height, previousImage), "status")
}

func claimNamed(name string) corev1.PersistentVolumeClaim {
	return corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
	}}
}

// worldAfterReset has pods with claims, and records a previous history of the chain.
func worldAfterReset(t *testing.T, s setup) *world {
	t.Helper()
	s.claims = []corev1.PersistentVolumeClaim{claimNamed("data")}
	w := newWorld(t, s)
	for o := range int(s.replicas) {
		w.declareReady(t, o)
	}
	w.patchAsRun(t, `{"status":{"height":100000,"block":{"height":99990,"time":"2026-01-01T00:00:00Z"}}}`, "status")
	return w
}

// awaitForgettable waits until forget-chain has no objection, as after the deletion of a claim.
func (u user) awaitForgettable(t *testing.T) {
	t.Helper()
	observe.Until(t, time.Minute, 100*time.Millisecond, "the deletion of the claim", func(context.Context) error {
		if out, code := u.try(t, "forget-chain --dry-run"); code != fault.OK {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	})
}

func TestAResetChain(t *testing.T) {
	w, n, g := onChain(t, localnet.Options{}, nil)
	n.WaitHeight(0, 12)
	admin, reconcile, four := w.administrator(t, g.URL), w.reconciler(t), map[string]string{"VALIDATORS": "4"}
	const advice = "kubectl rollcall forget-chain"
	w.must(t, "run", "first", four)

	t.Run("the recorded history is not forgotten", func(t *testing.T) {
		admin.run(t, "forget-chain --yes", fault.Refused, "still runs the recorded history")
	})
	t.Run("a reset is noticed after the new chain has passed the recorded height", func(t *testing.T) {
		before := w.network(t)
		for i := range 4 {
			n.EndNode(i)
		}
		for i := range 4 {
			require.NoError(t, os.RemoveAll(filepath.Join(n.Node(i).Home, "data")))
			n.StartNode(i)
		}
		n.WaitHeight(0, before.Status.Height+2)
		reconcile(nil).is(t, 5, "lacks the block", advice)
		admin.run(t, "status", fault.OK, advice)
		report, _ := admin.try(t, "doctor")
		require.Regexp(t, `fix: if the nodes are meant to run a new chain: .*forget-chain`, report)
		admin.run(t, "forget-chain --dry-run", fault.OK, "nothing was changed")
		admin.run(t, "forget-chain", fault.Refused, "not confirmed")
		require.Equal(t, before.Status.Height, w.network(t).Status.Height)
		admin.run(t, "forget-chain --yes", fault.OK, "is forgotten")
		admin.run(t, "forget-chain --yes", fault.OK, "Nothing to forget")
		reconcile(nil).is(t, 0)
		require.EqualValues(t, 4, w.network(t).Status.Signing)
		require.Zero(t, g.sent.Load(), "no stake was moved")
	})
	t.Run("no pod starts on a claim that the reset has left", func(t *testing.T) {
		other := worldAfterReset(t, setup{chainID: n.ChainID, rpc: g.URL + "/{ordinal}", keys: w.held, replicas: 4})
		admin, claims := other.administrator(t, g.URL), other.Admin().CoreV1().PersistentVolumeClaims(other.NS)
		for _, name := range []string{"data-validator-4", "data-validator-7", "data-unrelated-0"} {
			_, err := claims.Create(t.Context(), new(claimNamed(name)), metav1.CreateOptions{})
			require.NoError(t, err)
		}
		admin.run(t, "forget-chain --yes", fault.Refused, "delete pvc/data-validator-4 pvc/data-validator-7")
		other.run(t, "plan", "", map[string]string{"VALIDATORS": "5", "DRY_RUN": "true"}).is(t, 5, advice)
		other.run(t, "run", "refused", map[string]string{"VALIDATORS": "5"}).is(t, 5, advice)
		require.EqualValues(t, 4, *other.StatefulSet(t, "validator").Spec.Replicas)

		for _, name := range []string{"data-validator-4", "data-validator-7"} {
			require.NoError(t, claims.Delete(t.Context(), name, metav1.DeleteOptions{}))
		}
		admin.awaitForgettable(t)
		admin.run(t, "forget-chain --yes", fault.OK, "is forgotten")
		status, _ := admin.try(t, "status")
		require.Regexp(t, `forget-chain by \S+ \(token \d+\)`, status)
		other.must(t, "plan", "", map[string]string{"VALIDATORS": "5", "DRY_RUN": "true"})
	})
	t.Run("the claim of a node that does not respond is not proven", func(t *testing.T) {
		other := worldAfterReset(t, setup{chainID: n.ChainID, rpc: g.URL + "/{ordinal}", keys: w.held, replicas: 5})
		other.administrator(t, g.URL).run(t, "forget-chain --yes", fault.Transient, "delete pvc/data-validator-4 pod/validator-4")
	})
	t.Run("a network of another chain ID is recreated", func(t *testing.T) {
		other := newWorld(t, setup{chainID: "previous-1", rpc: g.URL + "/{ordinal}", keys: w.held})
		for o := range 4 {
			other.declareReady(t, o)
		}
		other.run(t, "run", "refused", four).is(t, 2, advice)
		other.administrator(t, g.URL).run(t, "forget-chain --yes", fault.OK, "with chain ID "+n.ChainID)
		other.must(t, "run", "relaunched", four)
		require.EqualValues(t, 4, other.network(t).Status.Signing)
	})
	for name, height := range map[string]int{"above": 100000, "below": 5} {
		t.Run("reconcile does not deploy a stale upgrade "+name+" the chain's height", func(t *testing.T) {
			w.recordUpgrade(t, height, "none")
			reconcile(map[string]string{"REPAIR_TIMEOUT": "20s"}).is(t, 5, advice)
			require.Equal(t, "none", w.StatefulSet(t, "validator").Spec.Template.Spec.Containers[0].Image)
		})
	}
	t.Run("an upgrade that is planned again is refused before the halt, and succeeds after the advice", func(t *testing.T) {
		nodesOfPods(t, w, n, 4)
		w.recordUpgrade(t, 5, "chain:v0")
		height := n.VoteForUpgrade("v2", voteBlocks)
		env := map[string]string{"OPERATION": "upgrade", "IMAGE": "chain:v2"}
		w.run(t, "run", "stale", env).is(t, 5, "records it as applied at height 5", advice)
		admin.run(t, "forget-chain --yes", fault.OK, "remove v2 from spec.upgrades")
		w.must(t, "run", "again", env)
		w.requireUpgraded(t, "chain:v2")
		require.Equal(t, height, w.network(t).Status.Upgrades[0].Height)
		admin.run(t, "forget-chain --yes", fault.Refused, "still runs the recorded history")
	})
}

func TestAStaleUpgradeIsNotDeployedWhileTheNodesStart(t *testing.T) {
	t.Parallel()
	w := newWorld(t, setup{})
	for o := range 4 {
		w.declareReady(t, o)
	}
	w.recordUpgrade(t, 1364, "none")
	w.reconciler(t)(map[string]string{"REPAIR_TIMEOUT": "20s"}).is(t, 75)
	require.Nil(t, w.network(t).Status.LastOperation)
	require.Equal(t, "none", w.StatefulSet(t, "validator").Spec.Template.Spec.Containers[0].Image)
}

func TestAStoppedChainIsForgottenOnceItsClaimsAreGone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, setup{network: func(spec map[string]any) {
		spec["workload"] = map[string]any{"statefulSet": "stopped"}
		spec["upgrades"] = []any{map[string]any{"name": "mine"}}
	}})
	claim := claimNamed("data")
	w.CreateStatefulSet(t, "stopped", 0, map[string]string{"app": "stopped"}, func(set *appsv1.StatefulSetSpec) {
		set.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{claim}
		set.Template.Spec.Containers[0].Env = []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: "2000"}}
	})
	claims := w.Admin().CoreV1().PersistentVolumeClaims(w.NS)
	claim.Name = "data-stopped-5"
	_, err := claims.Create(t.Context(), &claim, metav1.CreateOptions{})
	require.NoError(t, err)
	w.patchAsRun(t, `{"spec":{"wanted":6,"upgrades":[{"name":"mine"},{"name":"v2"},{"name":"halt","image":"chain:v3","haltHeight":2000}]}}`)
	w.patchAsRun(t, `{"status":{"height":1500,"wanted":6,"upgrades":[{"name":"v2","height":1364,"applied":true}]}}`, "status")
	admin := w.administrator(t, "http://127.0.0.1:1")
	admin.run(t, "forget-chain --yes", fault.Refused, "claim data-stopped-5 exists")

	require.NoError(t, claims.Delete(t.Context(), claim.Name, metav1.DeleteOptions{}))
	admin.awaitForgettable(t)
	w.must(t, "acquire-lock", "holder", map[string]string{"VALIDATORS": "6"})
	admin.run(t, "forget-chain --yes --lock-wait 0", fault.LockBusy)
	w.must(t, "release-lock", "holder", nil)

	for name, data := range map[string]map[string]string{
		"chain-genesis":  {"genesis.json": `{"app_state":{"staking":{"params":{"max_validators":5}}}}`},
		"chain-settings": {"genesis.yaml": "staking: {params: {max_validators: 10}}"},
	} {
		_, err := w.Admin().CoreV1().ConfigMaps(w.NS).Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	admin.run(t, "forget-chain --yes", fault.OK, "remove halt height 2000", "from 6 to 4", "scale statefulset/stopped --replicas=4",
		"staking.params.max_validators in genesis.yaml is 10, but was 5")
	n, set := w.network(t), w.StatefulSet(t, "stopped")
	require.Equal(t, []v1alpha1.UpgradeSpec{{Name: "mine"}}, n.Spec.Upgrades)
	require.Empty(t, n.Status.Upgrades)
	require.Zero(t, n.Status.Height)
	require.Empty(t, set.Spec.Template.Spec.Containers[0].Env)
	require.Zero(t, *set.Spec.Replicas)
	w.requireFreeLock(t)
}
