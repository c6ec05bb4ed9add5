package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/utils/ptr"
)

// admits evaluates a policy for a port, and returns the sources of the first rule that has the port. A network plugin
// without support for ranges ignores endPort.
func admits(policy networkingv1.NetworkPolicy, protocol corev1.Protocol, port int32, supportsRanges bool) (from []networkingv1.NetworkPolicyPeer, open bool) {
	for _, rule := range policy.Spec.Ingress {
		for _, p := range rule.Ports {
			inRange := p.Port == nil || p.Port.IntVal == port || supportsRanges && p.Port.IntVal < port && port <= ptr.Deref(p.EndPort, 0)
			if inRange && ptr.Deref(p.Protocol, corev1.ProtocolTCP) == protocol {
				return rule.From, true
			}
		}
	}
	return nil, false
}

func TestADevnetRestrictsOnlyTheSignersPort(t *testing.T) {
	t.Parallel()
	const signerPort = 26659
	_, all := file(t, options(t))
	policy := as[networkingv1.NetworkPolicy](t, all["NetworkPolicy validator"])
	pod := as[appsv1.StatefulSet](t, all["StatefulSet validator"]).Spec.Template
	require.Subset(t, pod.Labels, policy.Spec.PodSelector.MatchLabels)
	requireOpen := func(protocol corev1.Protocol, port int32, supportsRanges bool) {
		from, open := admits(policy, protocol, port, supportsRanges)
		require.True(t, open && len(from) == 0, "%s port %d", protocol, port)
	}

	from, _ := admits(policy, corev1.ProtocolTCP, signerPort, true)
	require.Len(t, from, 1)
	require.Nil(t, from[0].NamespaceSelector)
	require.Equal(t, map[string]string{"rollcall.dev/signer": "true"}, from[0].PodSelector.MatchLabels)

	for _, p := range pod.Spec.Containers[0].Ports {
		if p.ContainerPort != signerPort {
			requireOpen(corev1.ProtocolTCP, p.ContainerPort, false)
		}
	}
	for _, port := range []int32{1, 8545, signerPort - 1, 65535} { // such as the JSON-RPC of an EVM
		requireOpen(corev1.ProtocolTCP, port, true)
	}
	requireOpen(corev1.ProtocolUDP, 26656, false) // libp2p
}
