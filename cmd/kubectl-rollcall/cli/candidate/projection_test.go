package candidate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
)

func slotNamed(pod string) keyMount {
	return keyMount{pod: pod, secret: pod + "-keys", entries: []string{genesis.ConsensusEntry, genesis.NodeEntry}}
}

func devnetPod(t *testing.T, accounts int) *corev1.PodSpec {
	t.Helper()
	chain, err := profile.Find("demo-chain")
	require.NoError(t, err)
	o := devnet.Options{Profile: chain, Image: "chain", RollcallImage: "rollcall", NodeImage: "node", Validators: 4, Accounts: accounts, BlockTime: time.Second}
	require.NoError(t, o.Complete())
	manifest, err := o.ObjectsOfKinds("StatefulSet")
	require.NoError(t, err)
	var set appsv1.StatefulSet
	require.NoError(t, yaml.Unmarshal(manifest, &set))
	return &set.Spec.Template.Spec
}

// Otherwise the manifest that the command advises would need another roll.
func TestAnExtendedDevnetEqualsOneWithMoreAccounts(t *testing.T) {
	t.Parallel()
	pod := devnetPod(t, 10)
	require.NotNil(t, extendProjectedVolume(pod, slotNamed("validator-9"), slotNamed("validator-10")))
	require.NotNil(t, extendProjectedVolume(pod, slotNamed("validator-10"), slotNamed("validator-11")))
	require.Equal(t, devnetPod(t, 12), pod)
}

func TestOtherVolumesAreLeftToTheUser(t *testing.T) {
	t.Parallel()
	key := corev1.KeyToPath{Key: genesis.ConsensusEntry, Path: "node-3/key.json"}
	for name, items := range map[string][]corev1.KeyToPath{
		"all entries under their own names":  nil,
		"a path without the pod's name":      {{Key: genesis.ConsensusEntry, Path: "3/key.json"}},
		"no consensus key":                   {{Key: genesis.NodeEntry, Path: "node-3/node.json"}},
		"a required entry that is not a key": {key, {Key: "password", Path: "node-3/password"}},
	} {
		source := corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: corev1.LocalObjectReference{Name: "node-3-keys"}, Items: items}}
		volume := corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{source}}}
		pod := &corev1.PodSpec{Volumes: []corev1.Volume{{Name: "keys", VolumeSource: volume}}}
		before := pod.DeepCopy()
		require.Nil(t, extendProjectedVolume(pod, slotNamed("node-3"), slotNamed("node-4")), name)
		require.Equal(t, before, pod, name)
	}
}
