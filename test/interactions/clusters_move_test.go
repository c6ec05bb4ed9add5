//go:build e2e && clusters

package interactions

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The validator in c moves to b with its private key, by a run in a third member.
func clustersMove(t *testing.T, s *clustersSite) {
	const moving = 2
	source, destination := s.in["c"], s.in["b"]
	set, transactions := s.validatorSet(t), s.transactions(t)
	keys := source.secret(t, moving).Data
	edit := func(in *network, change func(map[string][]byte)) {
		secret := in.secret(t, moving)
		change(secret.Data)
		_, err := in.kube.CoreV1().Secrets(s.namespace).Update(t.Context(), secret, metav1.UpdateOptions{})
		require.NoError(t, err)
	}

	s.script(t, "node", "2", "b", "5") // the keys of validator-5 are the temporary keys
	edit(destination, func(d map[string][]byte) { d[mnemonicEntry] = keys[mnemonicEntry] })
	edit(source, func(d map[string][]byte) {
		d[publicEntry] = parseKey(t, d[privateEntry]).Public
		delete(d, privateEntry)
	})
	p := s.submit(t, "handover", adoptedName(moving), "--to", "b")
	s.during(t, p, "the release of the key", func() bool {
		transition := s.rosterEntry(t, moving).Transition
		return transition != nil && transition.MinSigningHeight > 0
	})
	entry := s.rosterEntry(t, moving)
	s.requireSilentFrom(t, entry.Address, entry.Transition.MinSigningHeight)
	edit(destination, func(d map[string][]byte) { d[privateEntry] = keys[privateEntry] })
	s.requireExit(t, p, fault.OK)
	t.Log(p.output.String())
	require.NotContains(t, p.output.String(), "is incomplete", "every member is readable")

	require.Equal(t, "b", s.rosterEntry(t, moving).Cluster)
	require.Nil(t, source.findPod(t, moving), "the pod at the source")
	require.Equal(t, set, s.validatorSet(t))
	require.Equal(t, transactions, s.transactions(t))
}
