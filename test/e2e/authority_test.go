//go:build e2e

package e2e

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

func chainWithoutStaking(t *testing.T, s *adoptSite) {
	require.Contains(t, s.run(t, fault.Config, "adopt", "--yes", "--stake=5stake"), "omit --stake")
	require.Contains(t, s.adopt(t), "validatorSet=consensus")
	s.awaitReady(t, metav1.ConditionTrue)
	require.Contains(t, s.run(t, fault.OK, "status"), "4 signing")
	operate := func(args ...string) {
		t.Helper()
		pods := s.podUIDs(t)
		out := s.run(t, fault.OK, append(args, "--without-argo")...)
		t.Log(out)
		require.NotContains(t, out, "jail")
		s.requireAllRestarted(t, pods)
		s.awaitHealthy(t)
	}

	pods := s.podUIDs(t)
	s.kubectl(t, "patch", "vnet", s.namespace, "--type=merge", "-p", `{"spec":{"safety":{"minValidators":3}}}`)
	require.Contains(t, s.run(t, fault.Refused, "scale", "3", "--without-argo"), "does not come from x/staking")
	require.Equal(t, pods, s.podUIDs(t))

	s.pauseRollout(t)
	s.changeTemplate(t)
	operate("roll")

	upgraded := plainImage(t, s, "v2", "DEMO_CHAIN_UPGRADES=v2")
	planByAuthority(t, s, "v2", s.height(t)+30)
	operate("upgrade", upgraded)
	s.requireImage(t, upgraded)

	fixed := plainImage(t, s, "fixed", "DEMO_CHAIN_UPGRADES=v2", "FIXED=true")
	foreignPanic(t, s)
	operate("recover", "--image", fixed, "--yes")
	s.awaitReady(t, metav1.ConditionTrue)
	require.EqualValues(t, 1, s.transactions(t), "only the authority has sent a transaction")
}

func planByAuthority(t *testing.T, s *adoptSite, name string, height int64) {
	t.Helper()
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	s.broadcast(t, s.operator, upgradeMessage(s.operator, name, height))
	s.query(t, "the upgrade plan", func(ctx context.Context, node chainview.Node) error {
		var answer struct{ Plan struct{ Name string } }
		if err := node.REST(ctx, "cosmos/upgrade/v1beta1/current_plan", &answer); err != nil || answer.Plan.Name == name {
			return err
		}
		return errors.New("the chain has no such plan")
	})
}
