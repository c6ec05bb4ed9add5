//go:build e2e

package e2e

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The validator in c moves to b with its private key, by a run in a third member.
func clustersMove(t *testing.T, s *clustersSite) {
	const moving = 2
	source := s.in["c"]
	set, transactions := s.validatorSet(t), s.transactions(t)
	keys := source.secret(t, moving).Data
	s.installDestination(t, moving, "b", keys)
	source.editKeys(t, moving, func(d map[string][]byte) {
		d[publicEntry] = parseKey(t, d[privateEntry]).Public
		delete(d, privateEntry)
	})
	s.moveKey(t, moving, "b", keys)

	require.Equal(t, "b", s.rosterEntry(t, moving).Cluster)
	require.Nil(t, source.findPod(t, moving), "the pod at the source")
	require.Equal(t, set, s.validatorSet(t))
	require.Equal(t, transactions, s.transactions(t))
}

func (n *network) editKeys(t *testing.T, ordinal int, change func(map[string][]byte)) {
	t.Helper()
	secret := n.secret(t, ordinal)
	change(secret.Data)
	_, err := n.kube.CoreV1().Secrets(n.namespace).Update(t.Context(), secret, metav1.UpdateOptions{})
	require.NoError(t, err)
}

// installDestination syncs a node that has the keys of validator-5 as its temporary keys.
func (s *clustersSite) installDestination(t *testing.T, moving int, member string, keys map[string][]byte) {
	t.Helper()
	s.script(t, "node", strconv.Itoa(moving), member, "5")
	s.in[member].editKeys(t, moving, func(d map[string][]byte) { d[mnemonicEntry] = keys[mnemonicEntry] })
}

// moveKey runs the handover, and supplies the key once the source has released it.
func (s *clustersSite) moveKey(t *testing.T, moving int, member string, keys map[string][]byte) {
	t.Helper()
	p := s.submit(t, "handover", adoptedName(moving), "--to", member)
	s.during(t, p, "the release of the key", func() bool {
		transition := s.rosterEntry(t, moving).Transition
		return transition != nil && transition.MinSigningHeight > 0
	})
	entry := s.rosterEntry(t, moving)
	s.requireSilentFrom(t, entry.Address, entry.Transition.MinSigningHeight)
	s.in[member].editKeys(t, moving, func(d map[string][]byte) { d[privateEntry] = keys[privateEntry] })
	s.requireExit(t, p, fault.OK)
	t.Log(p.output.String())
	require.NotContains(t, p.output.String(), "is incomplete", "every member is readable")
}
