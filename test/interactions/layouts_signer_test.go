//go:build e2e && layouts

package interactions

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestLayoutsSharedSigner(t *testing.T) {
	t.Parallel()
	s, signer := newPlainSite(t, "signer"), signerBinary(t)
	defer s.close(t)
	s.validators = 2
	startPlain(t, s, plainOptions{
		Flags: "--priv_validator_laddr tcp://0.0.0.0:26659", Genesis: []string{"-chain-id", chainID, "-validators=1", "-accounts=3"},
		StartSigners: func(key []byte) {
			// CometBFT's signer serves one node, so the second node gets a signer that only reports the key.
			s.startSigner(t, signer, 0, key, 0)
			s.startSigner(t, signer, 1, key, math.MaxInt32)
		},
	})
	require.Contains(t, s.adopt(t, "--network", s.namespace), "validator-0 and validator-1 get one consensus key from a remote signer")
	require.Contains(t, s.run(t, fault.OK, "adopt", "--yes"), "Nothing to add")
	s.awaitReady(t, metav1.ConditionTrue)
	status := s.run(t, fault.OK, "status")
	require.Contains(t, status, "1 in consensus, 1 signing")
	require.Contains(t, status, "validator-1 is a further node of validator-0; pod validator-1 is ready")
	s.rollcall(t, "verify")

	pods := s.podUIDs(t)
	for _, command := range [][]string{{"roll"}, {"upgrade", s.image}, {"recover"}, {"resync", validator(0), "--yes"}, {"handover", validator(0)}, {"rotate", validator(0)}} {
		require.Contains(t, s.run(t, fault.Refused, append(command, "--without-argo")...), "shares its remote signer", command)
	}
	require.Equal(t, pods, s.podUIDs(t))
}
