//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/chainview"
)

// fakeChain has one validator with a ready pod, which x/slashing has never jailed.
type fakeChain struct{ signer string }

func (*fakeChain) podsOfMembers(*testing.T, string) []corev1.Pod {
	return []corev1.Pod{{
		ObjectMeta: metav1.ObjectMeta{Name: validator(0)},
		Status:     corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Ready: true}}},
	}}
}

func (c *fakeChain) nodeInMember(string) chainview.Node {
	return func(context.Context, string, string, map[string]string) ([]byte, error) {
		const commit = `{"result": {"signed_header": {"commit": {"signatures": [{"block_id_flag": 2, "validator_address": %q}]}}}}`
		return fmt.Appendf(nil, commit, c.signer), nil
	}
}

// The soak's audit excuses a halt and a jailing only until the faulted validator signs again.
func soakExcusesEnd(t *testing.T, _ struct{}) {
	bonded := stake{Status: "BOND_STATUS_BONDED", Tokens: 1}
	chain := &fakeChain{signer: bonded.address()}
	s := &soak{
		network: &network{audit: &audit{height: 100}, spread: chain},
		blame:   blame{downSince: map[int]int64{}},
		stakes:  map[string]stake{validator(0): bonded},
	}
	requireExcused := func(height int64, want bool, when string) {
		t.Helper()
		s.audit.height = height
		s.excuse(t)
		require.Equal(t, want, s.audit.mayHalt(height+10), "whether a halt is excused %s", when)
		require.Equal(t, want, len(s.audit.plannedJails) > 0, "whether a jailing is excused %s", when)
	}

	requireExcused(100, false, "before the fault")
	s.hit(0, nil)
	requireExcused(102, true, "while the stopping node still signs")
	chain.signer = ""
	requireExcused(150, true, "while the validator is down")
	chain.signer = bonded.address()
	requireExcused(160, false, "after the validator has returned")
}
