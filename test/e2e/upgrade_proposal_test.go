//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func upgradeProposal(t *testing.T, s *adoptSite) {
	s.adopt(t)
	s.pauseRollout(t)
	patch := func(spec string) {
		s.kubectl(t, "patch", "vnet", s.namespace, "--type=merge", "-p", `{"spec":`+spec+`}`)
	}
	awaitStatus := func(text string) {
		s.until(t, text, func() bool { return strings.Contains(fmt.Sprint(s.resource(t).Status.Conditions), text) })
		require.Contains(t, s.run(t, fault.OK, "status"), text)
	}
	submit := func(name string, deposit int) string {
		return fmt.Sprintf(`{"@type": "/cosmos.gov.v1.MsgSubmitProposal", "proposer": %q, "title": "test", "summary": "test",
			"initial_deposit": [{"denom": "stake", "amount": "%d"}], "messages": [%s]}`, s.operator, deposit, upgradeMessage(govAuthority, name, 100000))
	}
	s.broadcast(t, s.operator, submit("in-deposit-period", 1000000)+","+submit("v2", 10000000))
	awaitStatus(`the chain is voting on upgrade "v2" at height 100000 (proposal 2)`)
	require.Equal(t, metav1.ConditionTrue, s.condition(t, v1alpha1.ConditionUpgradeUnprepared))

	pods := s.podUIDs(t)
	patch(`{"drift":{"policy":"adopt","roll":true}}`)
	s.setImage(t, plainImage(t, s, "v2", "DEMO_CHAIN_UPGRADES=v2"))
	s.until(t, "the watcher to defer the roll", func() bool {
		return strings.Contains(s.kubectl(t, "logs", "deployment/rollcall-watch"), "deferred while the chain is voting")
	})
	require.Equal(t, pods, s.podUIDs(t))

	patch(`{"drift":{"roll":false},"workload":{"cosmovisor":true}}`)
	awaitStatus("make sure that Cosmovisor has the new binary")
	require.Equal(t, metav1.ConditionFalse, s.condition(t, v1alpha1.ConditionUpgradeUnprepared))
}
