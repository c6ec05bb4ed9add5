package adopt

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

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
		a.nodes = append(a.nodes, &node{pod: &ns.pods[i], port: defaultRPCPort, key: key, status: chain.Node{Address: keys.Address(key)}, stakingRecord: chain.StakingRecord{Status: chain.Bonded}})
	}
	a.identifyWorkloads()
	return a
}

func TestNodesBehindOneSignerAreOneValidator(t *testing.T) {
	t.Parallel()
	a, ctx := sharingOneKey(t, signerFlag, "other"), t.Context()
	require.NoError(t, a.checkSharedKeys(ctx))
	require.NoError(t, a.groupSharedKeys(ctx))
	require.NoError(t, a.assignRoles(ctx))
	require.NoError(t, a.writeValidators(ctx))
	require.NoError(t, a.writeExtraNodes(ctx))
	require.Equal(t, []string{"alice"}, a.network.Spec.Workload.Names)
	order := a.layout()
	require.Equal(t, []string{"bob"}, order.Names(order.NodesSharingSignerWith(0)))
	require.Equal(t, []string{"alice-chaind", "bob-chaind"}, order.StatefulSets())
	require.Contains(t, order.NodeSpec(order.AuxiliaryNodes()[0]).RPC, "bob")
	require.ErrorContains(t, order.RequireChangeableKey(0), "shares its remote signer with bob")

	a = sharingOneKey(t, signerFlag, "other")
	a.existing, a.nodeNamed("alice").role, a.nodeNamed("bob").role = a.network, ExistingValidator, ExistingValidator
	require.ErrorContains(t, a.groupSharedKeys(ctx), "list only alice")
}

func TestANodeThatMayHoldASharedKeyIsAnEmergency(t *testing.T) {
	t.Parallel()
	for flag, secret := range map[string]string{signerFlag: "private", "start": "other", `--priv_validator_laddr=""`: "other"} {
		err := sharingOneKey(t, flag, secret).checkSharedKeys(t.Context())
		require.Equal(t, fault.Refused, fault.CodeOf(err), flag)
		require.ErrorContains(t, err, "stop one of the pods now")
	}
}
