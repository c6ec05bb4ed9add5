//go:build e2e

package e2e

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// Every refusal names its cause and leaves the namespace as it was. The chain has one validator.
func adoptRefusals(t *testing.T, s *adoptSite) {
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases("alice"), accounts: 2})
	s.createSecret(t, "alice-keys", keys[0].files())
	s.deploy(t, adoptHelm4, "alice", "keys=alice-keys")
	s.awaitNodes(t, 1)

	refused := func(t *testing.T, code fault.Code, args []string, messages ...string) {
		t.Helper()
		out := s.run(t, code, append([]string{"adopt"}, args...)...)
		t.Log(out)
		for _, message := range messages {
			require.Contains(t, out, message)
		}
		require.Empty(t, s.adopted(t))
	}
	yes := func(args ...string) []string { return append(args, "--yes") }

	t.Run("no confirmation", func(t *testing.T) {
		refused(t, fault.Config, nil, "no confirmation on standard input", "add --yes")
		_, err := tryExecute(t, "no\n", "kubectl-rollcall", "-n", s.namespace, "adopt")
		require.ErrorContains(t, err, "not confirmed")
		require.Empty(t, s.adopted(t))
	})
	t.Run("wrong flags", func(t *testing.T) {
		refused(t, fault.Config, yes("--spare=zoe"), `--spare names "zoe"`, "use one of these names: alice")
		refused(t, fault.Config, yes("--spare=alice"), "alice has a stake")
		refused(t, fault.Config, yes("--selector=app=none"), "found no chain node")
		refused(t, fault.Config, yes("--stake=100uatom"), "denomination uatom")
		refused(t, fault.Config, yes(s.operatorKey(t, "alice", keys[1])), "is staked by")
	})
	t.Run("missing permission", func(t *testing.T) {
		refused(t, fault.Config, yes("--as=guest"), "ask an administrator for permission to list pods")
		read := rbacv1.PolicyRule{APIGroups: []string{"*"}, Resources: []string{"pods", "services", "statefulsets", "deployments", "validatornetworks"}, Verbs: []string{"get", "list"}}
		s.grant(t, "viewer", read)
		refused(t, fault.Config, yes("--as=viewer"), "ask an administrator for permission to create pods/proxy")
		write := rbacv1.PolicyRule{APIGroups: []string{"", "apps", rbacv1.GroupName}, Resources: []string{"*"}, Verbs: []string{"*"}}
		s.grant(t, "editor", read, write)
		refused(t, fault.Config, yes("--as=editor"), "ask an administrator for permission to list poddisruptionbudgets.policy")
		// This user may create everything except the network, which comes last.
		write.APIGroups = append(write.APIGroups, "policy")
		s.grant(t, "deployer", read, write)
		refused(t, fault.Config, yes("--as=deployer"), "ask an administrator for permission to create validatornetworks.rollcall.dev")
	})

	// The following nodes belong to a second chain, so that a repeated key cannot harm the first.
	other := s.createChain(t, adoptChain{configMap: "other", id: "other-1", peers: adoptReleases("oscar"), accounts: 2})
	start := func(t *testing.T, release string, values ...string) {
		t.Helper()
		s.deploy(t, adoptHelm4, release, append(values, "chain=other", "component=other")...)
		s.until(t, release+" to run", func() bool {
			p := s.listPods(t, "app.kubernetes.io/instance="+release)[0]
			return p.Status.Phase == corev1.PodRunning && (release == "hidden" || isReady(&p))
		})
	}
	s.createSecret(t, "oscar-keys", other[0].files())
	s.createSecret(t, "copied-keys", other[1].files())
	t.Run("two chains", func(t *testing.T) {
		start(t, "oscar", "keys=oscar-keys")
		refused(t, fault.Config, yes(), "has nodes of 2 chains", `"other-1" in oscar-node`, "add --chain-id")
		out := s.run(t, fault.OK, "adopt", "--dry-run", "--chain-id="+s.namespace)
		require.Contains(t, out, "Rollcall is not installed")
		require.Contains(t, out, `Pods of chain "other-1" are left out: oscar-node`)
	})
	t.Run("one key in two pods", func(t *testing.T) {
		start(t, "original", "keys=copied-keys")
		start(t, "copy", "keys=copied-keys")
		refused(t, fault.Refused, yes("--chain-id=other-1"), "pods copy-node and original-node run with the same consensus key "+other[1].address(t))
	})
	t.Run("unreachable node", func(t *testing.T) {
		start(t, "hidden", "keys=", "rpcHost=127.0.0.1")
		refused(t, fault.Transient, yes("--chain-id="+s.namespace), "a node is unreachable", "pod hidden-node, port 26657", "--selector", "rpc.laddr")
	})
	t.Run("the hints lead to an adoption", func(t *testing.T) {
		execute(t, "yes\n", "kubectl-rollcall", "-n", s.namespace, "adopt", "--selector=app.kubernetes.io/instance=alice")
		require.Equal(t, []string{"alice"}, s.resource(t).Spec.Workload.Names)
		require.Contains(t, s.run(t, fault.Refused, "adopt", "--yes", "--selector=app.kubernetes.io/instance=alice", "--network=second"), "belong to ValidatorNetwork "+s.namespace)
	})
}

// grant gives a user permissions in the namespace, and waits until the API server enforces them.
func (s *adoptSite) grant(t *testing.T, user string, rules ...rbacv1.PolicyRule) {
	t.Helper()
	meta := metav1.ObjectMeta{Name: user}
	_, err := s.kube.RbacV1().Roles(s.namespace).Create(t.Context(), &rbacv1.Role{ObjectMeta: meta, Rules: rules}, metav1.CreateOptions{})
	require.NoError(t, err)
	s.kubectl(t, "create", "rolebinding", user, "--role="+user, "--user="+user)
	observe.Until(t, limit, pollInterval, "the permissions of "+user, func(context.Context) error {
		_, err := tryExecute(t, "", "kubectl", "-n", s.namespace, "auth", "can-i", "list", "pods", "--as="+user)
		return err
	})
}
