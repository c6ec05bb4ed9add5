package adopt

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const signerFlag = "--priv_validator_laddr=tcp://0.0.0.0:26659"

// sharingOneKey returns the releases alice and bob with one key. The Secret "private" holds it.
func sharingOneKey(t *testing.T, bobsFlag, bobsSecret string) *adoption {
	t.Helper()
	private, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	key, err := keys.ParseConsensus(private[genesis.ConsensusEntry])
	require.NoError(t, err)
	ns := newNamespace()
	ns.addRelease("alice", true)
	ns.addRelease("bob", true)
	ns.pods[1].Spec.Volumes = append(ns.pods[1].Spec.Volumes, corev1.Volume{VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: bobsSecret}}})
	a := &adoption{inventory: &ns.inventory, network: newNetwork("ns", "net", "net"), secrets: map[string]map[string][]byte{"private": private, "other": {}}}
	for i, flag := range []string{signerFlag, bobsFlag} {
		ns.pods[i].Spec.Containers = []corev1.Container{{Args: []string{flag}}}
		a.nodes = append(a.nodes, &node{pod: &ns.pods[i], port: defaultRPCPort, key: key, status: chain.Node{Address: keys.Address(key)}, record: chain.Record{Status: chain.Bonded}})
	}
	a.identifyWorkloads()
	return a
}

func TestNodesBehindOneSignerAreOneValidatorThatIsNotRestarted(t *testing.T) {
	t.Parallel()
	a, ctx := sharingOneKey(t, signerFlag, "other"), t.Context()
	require.NoError(t, a.checkSharedKeys(ctx))
	require.NoError(t, a.groupSharedKeys(ctx))
	require.NoError(t, a.assignRoles(ctx))
	require.NoError(t, a.describe(ctx))
	require.NoError(t, a.describeFurtherNodes(ctx))
	require.Equal(t, []string{"alice"}, a.network.Spec.Workload.Names)
	require.Equal(t, []v1alpha1.NodeSpec{{Name: "bob", Selector: "statefulset.kubernetes.io/pod-name=bob-chaind-0", SignsFor: "alice"}}, a.order().FurtherNodes())
	require.ErrorContains(t, a.order().RefuseRestart(0), "node bob shares its remote signer")

	a = sharingOneKey(t, signerFlag, "other")
	a.existing, a.find("bob").role = a.network, Listed
	a.existing.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}-chaind", Names: []string{"bob"}}
	require.ErrorContains(t, a.groupSharedKeys(ctx), "list only bob, with a selector")
}

func TestANodeThatMayHoldASharedKeyIsAnEmergency(t *testing.T) {
	t.Parallel()
	for flag, secret := range map[string]string{signerFlag: "private", "start": "other", `--priv_validator_laddr=""`: "other"} {
		err := sharingOneKey(t, flag, secret).checkSharedKeys(t.Context())
		require.Equal(t, fault.Refused, fault.CodeOf(err), flag)
		require.ErrorContains(t, err, "stop one of the pods now")
	}
}
