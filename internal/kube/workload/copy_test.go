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
	"github.com/rollcall-dev/rollcall/internal/roster"
)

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
	require.Equal(t, map[string]string{workload.ValidatorLabel: "node-4", v1alpha1.GuardedLabel: "true"}, c.Labels, "no label by which a tool would delete it")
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

func TestACopyMustSelectItsOwnKeyFromASharedSecret(t *testing.T) {
	t.Parallel()
	byLabel := []corev1.EnvVar{{Name: "NAME", ValueFrom: &corev1.EnvVarSource{
		FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.labels['" + workload.ValidatorLabel + "']"},
	}}}
	for name, c := range map[string]struct {
		entry, argument string
		env             []corev1.EnvVar
		safe            bool
	}{
		"the entry is selected by the label":     {entry: "{name}.json", argument: "/keys/$(NAME).json", env: byLabel, safe: true},
		"the template names its own entry":       {entry: "{name}.json", argument: "/keys/alice.json", env: byLabel},
		"the pod does not know its name":         {entry: "{name}.json", argument: "/keys/key.json"},
		"all validators have the same key entry": {entry: "key.json", env: byLabel},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice", "bob"}}
			n.Spec.Keys.ConsensusEntry = c.entry
			s := source()
			s.Spec.Template.Spec.Containers[0].Args, s.Spec.Template.Spec.Containers[0].Env = []string{c.argument}, c.env
			err := workload.SelectsOwnKey(roster.LayoutOf(n), s, "alice", "keys")
			if c.safe {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Config, fault.CodeOf(err))
		})
	}
}
