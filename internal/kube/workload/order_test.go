package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestNamesStandForOrdinals(t *testing.T) {
	t.Parallel()
	each := order("{name}-pocketd", "alice", "bob", "carol")
	require.True(t, each.Named())
	require.Equal(t, "bob", each.Name(1))
	require.Equal(t, "validator bob", each.Title(1))
	require.Equal(t, "validator-b", order("{name}-node", "validator-b").Title(0), "no word twice")
	require.Equal(t, "bob-pocketd", each.StatefulSet(1))
	require.Equal(t, "bob-pocketd-0", each.Pod(1))
	require.Equal(t, "http://bob-pocketd.net:26657 bob-pocketd-0 1 002", each.Expand("http://{name}-pocketd.{namespace}:26657 {pod} {ordinal} {id}", 1))
	o, ok := each.Ordinal("carol")
	require.True(t, ok)
	require.Equal(t, 2, o)

	one := order("validator")
	require.False(t, one.Named())
	require.Equal(t, "validator-2", one.Name(2), "that of its pod")
	require.Equal(t, "validator-2", one.Title(2))
	require.Equal(t, "validator-2-keys", one.Expand("{name}-keys", 2))
	o, ok = one.Ordinal("validator-2")
	require.True(t, ok)
	require.Equal(t, 2, o)
}

func TestTheFirstThatArentRetiredAreWanted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		order   workload.Order
		retired []string
		count   int
		want    workload.Wanted
		err     string
	}{
		"one StatefulSet":                {order: order("validator"), count: 3, want: workload.Wanted{0, 1, 2}},
		"one StatefulSet, one is out":    {order: order("validator"), retired: []string{"validator-1"}, count: 3, want: workload.Wanted{0, 2, 3}},
		"names":                          {order: order("{name}", "a", "b", "c"), count: 2, want: workload.Wanted{0, 1}},
		"names, the first is out":        {order: order("{name}", "a", "b", "c"), retired: []string{"a"}, count: 2, want: workload.Wanted{1, 2}},
		"more than there are":            {order: order("{name}", "a", "b", "c"), retired: []string{"a"}, count: 3, err: "the desired count is 3, but only 2 of the 3 listed validators are not retired; add a name to spec.workload.names"},
		"a name that isn't there":        {order: order("{name}", "a", "b"), retired: []string{"Bob_1"}, err: `unknown validator "Bob_1": valid names are a, b`},
		"a pod that isn't the network's": {order: order("validator"), retired: []string{"bob"}, err: `unknown validator "bob": valid names are validator-0, validator-1 and so on`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, err := c.order.Retiring(c.retired)
			var got workload.Wanted
			if err == nil {
				got, err = o.First(c.count)
			}
			if c.err != "" {
				require.Equal(t, fault.Config, fault.CodeOf(err))
				require.ErrorContains(t, err, c.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

func TestAStatefulSetMayBeginAboveZero(t *testing.T) {
	t.Parallel()
	three := int32(3)
	u := workload.UnitsOf(order("validator"), &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &three, Ordinals: &appsv1.StatefulSetOrdinals{Start: 1}}})
	require.Equal(t, workload.Wanted{1, 2, 3}, u.Asked())
	w, err := u.Order.First(4)
	require.NoError(t, err)
	require.Equal(t, workload.Wanted{1, 2, 3, 4}, w)
	require.Equal(t, w, u.After(w))
	require.Equal(t, 3, u.Order.Count(3))
	require.Equal(t, workload.Wanted{1, 2, 3, 4}, u.After(workload.Wanted{1, 4}), "one StatefulSet can't leave out an ordinal")
}

func TestWhoIsOnlyInTheRosterIsKnownByName(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Workload.Names = "{name}", []string{"alice", "carol"}
	n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 0, Name: "alice"}, {Ordinal: 2, Name: "bob"}}
	o := workload.OrderOf(n)
	require.Equal(t, "bob", o.Name(2))
	require.True(t, o.Unlisted(2))
	require.False(t, o.Unlisted(1))
	_, err := o.First(3)
	require.ErrorContains(t, err, "only 2 of the 2 listed validators")
}

// source is a validator's StatefulSet as a chart makes it.
func source() *appsv1.StatefulSet {
	labels := map[string]string{"app": "node-0"}
	s := &appsv1.StatefulSet{}
	s.Name, s.Namespace = "node-0", "net"
	s.Labels = map[string]string{"argocd.argoproj.io/instance": "nodes"}
	s.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	s.Spec.Template.Labels = labels
	s.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
	s.Spec.Template.Spec = corev1.PodSpec{
		Volumes: []corev1.Volume{{Name: "keys", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "node-0-keys"}}}},
		Containers: []corev1.Container{{
			Name: "node", Command: []string{"start", "${name}", "node-0"},
			EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: "shared"}}}},
		}},
	}
	return s
}

func TestACopyHasItsOwnKeysAndLabels(t *testing.T) {
	t.Parallel()
	from := source()
	c, err := workload.Copied(from, "node-4", "node-4", "node-0-keys", "node-4-keys")
	require.NoError(t, err)
	require.Equal(t, "node-4", c.Name)
	require.Equal(t, map[string]string{workload.ValidatorLabel: "node-4"}, c.Labels, "no label by which a tool would delete it")
	require.EqualValues(t, 1, *c.Spec.Replicas)
	require.Equal(t, map[string]string{"app": "node-0", workload.ValidatorLabel: "node-4"}, c.Spec.Selector.MatchLabels)
	require.Equal(t, c.Spec.Selector.MatchLabels, c.Spec.Template.Labels)
	require.Equal(t, "node-4-keys", c.Spec.Template.Spec.Volumes[0].Secret.SecretName)
	require.Equal(t, "shared", c.Spec.Template.Spec.Containers[0].EnvFrom[0].SecretRef.Name)
	require.Equal(t, []string{"start", "${name}", "node-0"}, c.Spec.Template.Spec.Containers[0].Command, "no text is replaced")
	require.Equal(t, source(), from, "the source stays")
}

func TestWhatCantBeCopiedIsRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*appsv1.StatefulSet)
		called string
		err    string
	}{
		"no volume of its own": {change: func(s *appsv1.StatefulSet) { s.Spec.VolumeClaimTemplates = nil }, err: "needs its own volume and keys"},
		"a fixed claim": {change: func(s *appsv1.StatefulSet) {
			s.Spec.Template.Spec.Volumes = append(s.Spec.Template.Spec.Volumes, corev1.Volume{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}})
		}, err: "needs its own volume and keys"},
		"fixed keys":             {change: func(s *appsv1.StatefulSet) { s.Spec.Template.Spec.Volumes[0].Secret.SecretName = "keys" }, err: "mount its Secret node-0-keys"},
		"a name that's too long": {called: "node-with-a-name-that-is-much-too-long-for-a-statefulset", err: "could not create pods"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := source()
			if c.change != nil {
				c.change(s)
			}
			if c.called == "" {
				c.called = "node-4"
			}
			_, err := workload.Copied(s, c.called, "node-4", "node-0-keys", "node-4-keys")
			require.Equal(t, fault.Config, fault.CodeOf(err), "%v", err)
			require.ErrorContains(t, err, c.err)
		})
	}
}
