//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// quietStart applies a devnet with its watcher, which must find nothing to repair.
func quietStart(t *testing.T, n *network) {
	n.apply(t, n.manifest(t))
	n.until(t, "Ready", func() bool { return n.condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue })
	status := n.resource(t).Status
	require.Nil(t, status.LastOperation)
	require.Len(t, status.Members, n.validators)
	for _, entry := range status.Roster {
		require.EqualValues(t, 1, entry.JoinedHeight)
	}
	require.NotRegexp(t, "Drifted|Repairing", n.kubectl(t, "events", "--for=vnet/"+n.resourceName()))
}

// repairWithoutPod raises the count while a LimitRange rejects the pods of repairs.
func repairWithoutPod(t *testing.T, n *network) {
	n.apply(t, kubetest.Decode(t, fmt.Appendf(nil, `{apiVersion: v1, kind: LimitRange, metadata: {name: large, namespace: %s},
  spec: {limits: [{type: Pod, min: {cpu: "2"}}]}}`, n.namespace)))
	n.kubectl(t, "scale", "vnet", n.resourceName(), fmt.Sprint("--replicas=", n.validators+1))
	n.awaitConditionMessage(t, v1alpha1.ConditionStalled, "minimum cpu usage per Pod")
	n.kubectl(t, "delete", "limitrange", "large")
	n.awaitIdleWith(t, n.validators+1)
}

// manualStakes changes stakes with the chain's CLI, on a devnet of five validators with its watcher.
func manualStakes(t *testing.T, n *network) {
	quietStart(t, n)
	repairWithoutPod(t, n)

	n.voter = 4
	send := func(message string, ordinal int, amount string) {
		n.broadcast(t, n.operatorAddress(t), fmt.Sprintf(
			`{"@type": "/cosmos.staking.v1beta1.%s", "delegator_address": %q, "validator_address": %q, "amount": {"denom": "stake", "amount": %q}}`,
			message, n.operatorAddress(t), n.rosterEntry(t, ordinal).Operator, amount))
	}
	selfDelegation := strings.TrimSuffix(n.resource(t).Spec.Stake.Amount, "stake")

	t.Log("a devnet stakes withdrawn tokens again")
	send("MsgUndelegate", 4, selfDelegation)
	n.until(t, "a new stake", func() bool { return n.rosterEntry(t, 4).JoinedHeight > 1 })
	n.awaitIdleWith(t, 6)

	t.Log("the default policy reports the withdrawal, and its advice undoes it")
	n.patchResource(t, `{"spec":{"drift":null}}`)
	send("MsgUndelegate", 4, selfDelegation)
	n.awaitConditionMessage(t, v1alpha1.ConditionDrifted, "validator-4 was unstaked outside Rollcall")
	n.reconcile(t) // it waits for any repair
	require.Len(t, n.validatorSet(t), 5)
	require.Regexp(t, `(?s)kubectl rollcall remove validator-4.*kubectl rollcall scale 6`, n.outputOf(t, fault.OK, "status"))
	n.rollcall(t, "scale", "6", "--without-argo")

	t.Log("the removal of a validator with a delegator needs a confirmation")
	send("MsgDelegate", 3, "2000000")
	n.awaitNewBlocks(t, 2)
	require.Contains(t, n.outputOf(t, fault.Refused, "remove", validator(3), "--yes", "--without-argo"), "delegated 2000000stake to validator-3")
	n.rollcall(t, "remove", validator(3), "--yes", "--without-argo", "--abandon-delegations")

	t.Log("fewer replicas still unstake")
	n.kubectl(t, "scale", "statefulset", "validator", "--replicas=5")
	n.awaitIdleWith(t, 4)
}

// awaitConditionMessage waits until a condition is true, and its message contains a text.
func (n *network) awaitConditionMessage(t *testing.T, conditionType, text string) {
	t.Helper()
	n.until(t, conditionType+" with "+text, func() bool {
		c := meta.FindStatusCondition(n.resource(t).Status.Conditions, conditionType)
		found := c != nil && c.Status == metav1.ConditionTrue && strings.Contains(c.Message, text)
		if found {
			t.Logf("%s: %s", conditionType, c.Message)
		}
		return found
	})
}

// awaitIdleWith waits until so many validators sign, and no run is in progress.
func (n *network) awaitIdleWith(t *testing.T, validators int) {
	t.Helper()
	n.awaitSigned(t, validators)
	n.until(t, "the end of the repair", func() bool {
		status := n.resource(t).Status
		return int(status.Signing) == validators && status.LockHolder == ""
	})
}
