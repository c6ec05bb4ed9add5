//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// validators of the tests with names; the first four are there from the beginning.
var people = []string{"alice", "bob", "carol", "dave", "erin", "frank", "grace"}

// createNode makes a validator's workload, as a chart would.
func (w *world) createNode(t *testing.T, name string) {
	t.Helper()
	w.CreateStatefulSet(t, name+"-node", 1, map[string]string{"app": name}, func(set *appsv1.StatefulSetSpec) {
		set.Template.Spec.SchedulerName = "nobody"
		set.Template.Spec.Volumes = []corev1.Volume{{Name: "keys", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name + "-keys"}}}}
		set.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
		}}}
	}, withHome)
}

// smallestSet is the smallest number of members that the consensus set had.
func smallestSet(t *testing.T, n *localnet.Network, from, to int64) int {
	t.Helper()
	smallest := n.Size()
	for h := from; h <= to; h++ {
		smallest = min(smallest, len(n.Power(t, h)))
	}
	return smallest
}

// A StatefulSet for each validator, as charts and operators make them: others install and
// stop them, and Rollcall decides who takes part in consensus.
func TestValidatorsByName(t *testing.T) {
	t.Parallel()
	kubetest.Start(t)
	w, n, g := worldOn(t, localnet.Options{}, setup{names: people, network: func(spec map[string]any) {
		spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": []any{"alice", "bob", "carol", "dave", "erin", "frank"}}
		spec["keys"] = map[string]any{"secret": "{name}-keys"}
	}})
	n.WaitHeight(0, 12)
	signs := func(o int) bool {
		return n.Power(t, n.Height(0))[n.Node(o).ConsensusAddress] > 0
	}

	t.Run("what can't be is refused, and nothing is sent", func(t *testing.T) {
		for _, c := range []struct {
			env  map[string]string
			code int
			says string
		}{
			{map[string]string{"OPERATION": "remove", "NAMES": "Bob_1"}, 2, `unknown validator \"Bob_1\": valid names are alice, bob, carol`},
			{map[string]string{"VALIDATORS": "7"}, 2, "the desired count is 7, but only 6 of the 6 listed validators are not retired"},
			{map[string]string{"OPERATION": "remove", "NAMES": "alice,bob"}, 2, "2 validators are below the safety minimum of 3"},
		} {
			e := w.run(t, "run", "refused", c.env)
			e.is(t, c.code)
			require.Contains(t, e.log, c.says)
		}
		w.scaleNode(t, "dave", 2)
		e := w.run(t, "run", "two", map[string]string{"VALIDATORS": "4"})
		e.is(t, 5, "StatefulSet "+w.NS+"/dave-node has 2 replicas: two processes with the same consensus key would double-sign; run: kubectl -n "+w.NS+" scale statefulset dave-node --replicas=1; only if each pod has its own key, or one remote signer serves all pods, describe each in spec.workload.nodes instead")
		w.scaleNode(t, "dave", 1)
		require.Zero(t, g.sent.Load())
	})

	t.Run("a workload that comes late is waited for", func(t *testing.T) {
		p := w.start(t, "run", "late", map[string]string{"VALIDATORS": "5"})
		p.await(t, "StatefulSet erin-node does not exist and must be installed")
		w.createNode(t, "erin")
		n.StartNode(4)
		w.podReady(t, "erin-node-0")
		e := p.wait(t)
		e.is(t, 0)
		require.EqualValues(t, 1, g.sent.Load())
		net := w.network(t)
		require.EqualValues(t, 5, net.Status.Signing)
		require.Equal(t, "erin", net.Status.Roster[4].Name)
		require.Contains(t, e.stdout, "erin")
	})

	t.Run("one that never comes ends the run, with what to do", func(t *testing.T) {
		e := w.run(t, "run", "never", map[string]string{"VALIDATORS": "6", "READY_TIMEOUT": "3s"})
		e.is(t, 6, "StatefulSet frank-node does not exist and must be installed")
		w.must(t, "run", "back", map[string]string{"VALIDATORS": "5", "OPERATION": "scale-down"})
	})

	t.Run("remove takes out the second of five, and its pod runs on", func(t *testing.T) {
		e := w.must(t, "run", "remove", map[string]string{"OPERATION": "remove", "NAMES": "bob"})
		require.False(t, signs(1), e.log)
		require.EqualValues(t, 2, g.sent.Load())
		net := w.network(t)
		require.Equal(t, []string{"bob"}, net.Spec.Retired)
		require.EqualValues(t, 4, net.Spec.Wanted)
		require.EqualValues(t, 4, net.Status.Signing)
		require.EqualValues(t, 1, *w.StatefulSet(t, "bob-node").Spec.Replicas, "its owner's business")
		again := w.must(t, "run", "remove again", map[string]string{"OPERATION": "remove", "NAMES": "bob"})
		require.EqualValues(t, 4, w.network(t).Spec.Wanted, again.log)
		require.EqualValues(t, 2, g.sent.Load())
	})

	t.Run("what runs is no wish", func(t *testing.T) {
		require.NoError(t, w.Admin().AppsV1().StatefulSets(w.NS).Delete(t.Context(), "bob-node", metav1.DeleteOptions{}))
		look := w.reconciler(t)
		require.Contains(t, look(nil).is(t, 0).message.Message, "correction of the update strategy")
		// On a busy machine a validator is late for some commits, which is reported as Silent.
		n.Eventually("no drift", func(context.Context) error {
			e := look(nil).is(t, 0)
			require.NotEqual(t, "repaired", e.message.Outputs["outcome"], e.log)
			if !strings.Contains(e.message.Message, "no drift: 4 validators are in the desired state") {
				return errors.New(e.stdout)
			}
			return nil
		})
	})

	t.Run("replace brings in another one first, also when it is killed in between", func(t *testing.T) {
		w.createNode(t, "frank")
		n.StartNode(5)
		w.podReady(t, "frank-node-0")
		from := n.Height(0)
		env := map[string]string{"OPERATION": "replace", "NAMES": "carol"}
		p := w.start(t, "run", "replace", env)
		p.await(t, `"done":6`) // staked, and not proven yet
		p.kill(t)
		e := w.must(t, "run", "replace", env)
		require.False(t, signs(2), e.log)
		require.True(t, signs(5))
		require.EqualValues(t, 4, g.sent.Load(), "one stake, one withdrawal")
		require.Equal(t, 4, smallestSet(t, n, from, n.Height(0)), "the set never shrinks")
		require.Equal(t, []string{"bob", "carol"}, w.network(t).Spec.Retired)
	})

	t.Run("with a template Rollcall makes, starts and stops the workloads", func(t *testing.T) {
		w.grant(t, "components/own-workloads")
		w.patchNetwork(t, `{"spec":{"workload":{"template":"alice-node","names":["alice","bob","carol","dave","erin","frank","grace"]}}}`)
		w.grantNetwork(t)
		p := w.start(t, "run", "copy", map[string]string{"VALIDATORS": "5"})
		w.podReady(t, "grace-node-0")
		n.StartNode(6)
		e := p.wait(t)
		e.is(t, 0)
		require.True(t, signs(6))
		s := w.StatefulSet(t, "grace-node")
		require.Equal(t, "grace", s.Spec.Template.Labels[workload.ValidatorLabel])
		require.Equal(t, "grace-keys", s.Spec.Template.Spec.Volumes[0].Secret.SecretName)
		require.EqualValues(t, 1, *w.StatefulSet(t, "carol-node").Spec.Replicas, "a scale-up stops no pod")
		w.must(t, "run", "down", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"})
		require.False(t, signs(6))
		require.Zero(t, *w.StatefulSet(t, "grace-node").Spec.Replicas)
		require.Zero(t, *w.StatefulSet(t, "carol-node").Spec.Replicas, "who was taken out before is stopped, too")
	})
}

func (w *world) scaleNode(t *testing.T, name string, replicas int) {
	t.Helper()
	_, err := w.Admin().AppsV1().StatefulSets(w.NS).Patch(t.Context(), name+"-node", types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas), metav1.PatchOptions{})
	require.NoError(t, err)
}
