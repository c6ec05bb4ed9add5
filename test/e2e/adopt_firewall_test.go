//go:build e2e

package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The API server's packets to the RPC port are dropped, as by the security groups of many EKS clusters.
func adoptBehindFirewall(t *testing.T, s *adoptSite) {
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases("alice"), accounts: 2})
	s.createSecret(t, "alice-keys", keys[0].files())
	s.deploy(t, adoptHelm4, "alice", "keys=alice-keys")
	s.awaitNodes(t, 1)
	s.grant(t, "viewer", rbacv1.PolicyRule{
		APIGroups: []string{"*"}, Resources: []string{"pods", "pods/proxy", "services", "statefulsets", "deployments", "validatornetworks"}, Verbs: []string{"get", "list", "create"},
	})

	nft := func(rules string) { execute(t, "", "cluster", clusterArgs("exec", "--", "nft", rules)...) }
	nft(fmt.Sprintf("add table ip firewall; add chain ip firewall api { type filter hook output priority 0; }; add rule ip firewall api ip daddr %s tcp dport 26657 drop",
		s.listPods(t, "app.kubernetes.io/instance=alice")[0].Status.PodIP))
	defer nft("delete table ip firewall")

	require.Contains(t, s.run(t, fault.OK, "adopt", "--dry-run"), "alice")
	require.Contains(t, s.run(t, fault.Transient, "adopt", "--dry-run", "--as=viewer"), "no permission to get and create pods/portforward")
}
