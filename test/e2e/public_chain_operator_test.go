//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/wallet"
)

// The life of a sole validator whose operator is a multisig outside the cluster.
func soleValidator(t *testing.T, l *live) {
	for _, stage := range []func(*testing.T, *live){liveStakeByMultisig, liveRestart, liveUpgrade, liveJailAndUnjail, liveHandover} {
		stage(t, l)
		l.ours.awaitHealthy(t)
		require.Contains(t, l.ours.validatorSet(t), l.address(t, 0))
	}
	l.ours.reconcile(t)
	require.Equal(t, metav1.ConditionTrue, l.ours.condition(t, v1alpha1.ConditionReady))
	l.requireNoOperatorKey(t)
}

// Both runs are workflows, unlike the Jobs of the other stages.
func liveStakeByMultisig(t *testing.T, l *live) {
	n := l.ours
	sent := n.transactions(t)
	require.Len(t, n.validatorSet(t), 3, "the active set is full")
	l.expect(t, fault.SignatureRequired, "tx show validator-0", "scale", "1")
	require.Empty(t, n.kubectl(t, "get", "dlock", "-o", "jsonpath={.items[*].spec.holder}"), "holders of the lock")
	require.Equal(t, sent, n.transactions(t))

	n.rollcall(t, "tx", "submit", l.sign(t, 0))
	require.Equal(t, sent+1, n.transactions(t))
	require.Len(t, n.validatorSet(t), 3)
	record := l.record(t, 0)
	require.Equal(t, liveMoniker, record.Description.Moniker)
	require.Equal(t, "0.050000000000000000", record.Commission.Rates.Rate)
}

// The spec no longer names the operator, so Rollcall finds it by the consensus key.
func liveRestart(t *testing.T, l *live) {
	n := l.ours
	n.patchResource(t, `{"spec": {"stake": {"validators": null}}}`)
	n.rollcall(t, "verify")
	revision := n.changeTemplate(t)
	n.rollcall(t, "roll", "--without-argo")
	require.Equal(t, revision, revisionOf(n.pod(t, 0)))
}

func liveUpgrade(t *testing.T, l *live) {
	n, s := l.ours, l.strangers
	name, image := s.nextUpgrade(t)
	height := s.planUpgrade(t, name, leadBlocks/2) // only one Job has to start
	s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	p := n.submitUpgrade(t, image, "--without-argo")
	for i := range s.validators {
		n.during(t, p, "the halt of the stranger "+s.podName(i), func() bool {
			log, _ := tryExecute(t, "", "kubectl", "-n", s.namespace, "logs", s.podName(i), "--tail=500") // empty during a restart
			return strings.Contains(log, "NEEDED at height")
		})
		// Like a process manager, this replaces the binary and keeps the node's address.
		s.kubectl(t, "set", "image", "pod/"+s.podName(i), "node="+image)
	}
	n.requireExit(t, p, fault.OK)
	require.Greater(t, n.height(t), height, "success was reported before the upgrade height")
	n.requireImage(t, image)
}

func liveJailAndUnjail(t *testing.T, l *live) {
	n, address := l.ours, l.address(t, 0)
	n.audit.plannedJails = append(n.audit.plannedJails, address)
	thaw := l.freeze(t)
	l.requireSigned(t, "0.9") // shortens the wait for the jailing
	n.until(t, "the jailing", func() bool { return l.record(t, 0).Jailed })
	l.requireSigned(t, "0.1")
	require.NotContains(t, n.validatorSet(t), address)
	require.Len(t, n.validatorSet(t), 3, "a stranger has taken the place")

	l.expect(t, fault.Refused, "the chain would jail it again", "unjail", validator(0), "--without-argo")
	thaw()
	n.until(t, "the node to catch up", func() bool {
		height, err := n.node(n.podName(0)).Height(t.Context())
		return err == nil && height >= n.height(t)-1 && isReady(n.pod(t, 0))
	})
	l.expect(t, fault.SignatureRequired, "unjail transaction is prepared", "unjail", validator(0), "--without-argo")
	require.True(t, l.record(t, 0).Jailed)
	l.expect(t, fault.OK, "blocks in a row", "tx", "submit", l.sign(t, 0), "--without-argo")
	require.False(t, l.record(t, 0).Jailed)
}

// requireSigned has governance set the share of blocks that a validator must sign.
func (l *live) requireSigned(t *testing.T, share string) {
	t.Helper()
	l.strangers.passProposal(t, fmt.Sprintf(`{"@type": "/cosmos.slashing.v1beta1.MsgUpdateParams", "authority": %q, "params": {"signed_blocks_window": "%d",
		"min_signed_per_window": %q, "downtime_jail_duration": "1s", "slash_fraction_double_sign": "0.05", "slash_fraction_downtime": "0.01"}}`,
		govAuthority, l.strangers.jailAfter*10/9, share))
}

func liveHandover(t *testing.T, l *live) {
	n, signer := l.ours, signerBinary(t)
	key := n.secret(t, 0).Data[privateEntry]
	n.replaceKey(t, 0, publicEntry, parseKey(t, key).Public)
	p := n.submit(t, "handover", validator(0), "--without-argo")
	var floor int64
	n.during(t, p, "the minimum signing height", func() bool {
		if transition := n.rosterEntry(t, 0).Transition; transition != nil {
			floor = transition.MinSigningHeight
		}
		return floor > 0
	})
	n.requireSilentFrom(t, parseKey(t, key).Address, floor)
	n.startSigner(t, signer, 0, key, floor)
	n.requireExit(t, p, fault.OK)
	require.True(t, n.rosterEntry(t, 0).RemoteSigner)
	require.False(t, l.record(t, 0).Jailed)
}

// An operator with one key submits bad files and then a good one. Later a validator with a multisig
// replaces that validator, which has a delegator by then.
func signedFiles(t *testing.T, l *live) {
	liveSubmitBadFiles(t, l)
	liveReplaceWithDelegator(t, l)
	l.ours.awaitHealthy(t)
	l.requireNoOperatorKey(t)
}

func liveSubmitBadFiles(t *testing.T, l *live) {
	n := l.ours
	output := recorder{n, []string{"--without-argo"}}.record(t, "scale-offline", fault.SignatureRequired, "scale 1")
	require.Contains(t, output, "tx show validator-0")
	request, sent := l.request(t, 0), n.transactions(t)
	refuse := func(code fault.Code, cause, content string) {
		t.Helper()
		l.expect(t, code, cause, "tx", "submit", liveFile(t, content), "--without-argo")
	}
	signEdited := func(from, to string) string {
		edited := request
		require.Contains(t, request.Unsigned, from)
		edited.Unsigned = strings.Replace(request.Unsigned, from, to, 1)
		return l.wallet.Sign(t, edited)
	}
	good := l.wallet.Sign(t, request)
	record := func(name string, code fault.Code, file, content string) {
		t.Helper()
		path := filepath.Join(n.dir, file)
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		recorder{n, []string{"--without-argo"}}.record(t, name, code, "tx submit "+path)
	}
	record("tx-submit-refused", fault.Config, "unsigned.json", request.Unsigned)
	refuse(fault.Refused, "was altered after it was prepared", signEdited(liveStake, "990000000"))
	refuse(fault.Refused, "is for another chain", signEdited("chain="+chainID, "chain=other-1"))
	refuse(fault.Refused, "the signature is for another chain", l.wallet.Sign(t, request, "--chain-id=other-1"))
	require.Equal(t, sent, n.transactions(t))

	// The operator uses the sequence for a transfer.
	transfer, account := request, l.wallet.Address(t, wallet.OneKey)
	transfer.Unsigned = fmt.Sprintf(`{"body": {"messages": [%s]}, "auth_info": {"fee": {"gas_limit": "200000"}}}`, liveSend(account, account, "1"))
	l.strangers.broadcastSigned(t, l.wallet.Sign(t, transfer))
	n.until(t, "the transfer", func() bool { return n.transactions(t) > sent })
	refuse(fault.Refused, "is now at sequence 1", good)
	l.expect(t, fault.SignatureRequired, "tx show validator-0", "scale", "1", "--without-argo")
	refuse(fault.Refused, "the transaction is stale", good)
	require.Equal(t, sent+1, n.transactions(t))

	// A file as a Windows editor saves it, signed in the other sign mode.
	var text bytes.Buffer
	require.NoError(t, json.Indent(&text, []byte(l.wallet.Sign(t, l.request(t, 0), "--sign-mode=direct")), "", "  "))
	windows := "\ufeff" + strings.ReplaceAll(text.String(), "\n", "\r\n")
	record("tx-submit", fault.OK, "signed.json", windows)
	require.Contains(t, n.validatorSet(t), l.address(t, 0))
	refuse(fault.Refused, "was already used", windows)
	require.Equal(t, sent+2, n.transactions(t))
}

func liveReplaceWithDelegator(t *testing.T, l *live) {
	n, old := l.ours, l.address(t, 0)
	l.transact(t, l.delegation(t, n.rosterEntry(t, 0).Operator, "7000000"))
	n.patchResource(t, `{"spec": {"safety": {"faultBudget": 0}}}`) // this chain survives no failure of a large stranger
	replace := []string{"replace", validator(0), "--without-argo", "--yes"}
	l.expect(t, fault.Refused, "--abandon-delegations", replace...)
	require.Nil(t, n.findPod(t, 1), "the successor's pod")

	l.expect(t, fault.SignatureRequired, "7000000stake", append(replace, "--abandon-delegations")...)
	l.expect(t, fault.SignatureRequired, "unstake transaction is prepared", "tx", "submit", l.sign(t, 1), "--without-argo")
	require.Subset(t, n.validatorSet(t), []string{old, l.address(t, 1)})
	n.rollcall(t, "tx", "submit", l.sign(t, 0), "--without-argo")
	require.NotContains(t, n.validatorSet(t), old)
	require.Contains(t, n.validatorSet(t), l.address(t, 1))
}

// A sole validator gets a new consensus key by a multisig transaction.
func multisigRotation(t *testing.T, l *live) {
	l.stake(t)
	n, key := l.ours, newKey(t, privateEntry)
	pods, oldKey := n.podUIDs(t), n.replaceKey(t, 0, privateEntry, key)
	l.expect(t, fault.SignatureRequired, "rotate transaction is prepared", "rotate", validator(0), "--without-argo")
	require.Equal(t, pods, n.podUIDs(t))

	n.replaceKey(t, 0, privateEntry, oldKey)
	signed := l.sign(t, 0)
	l.expect(t, fault.Refused, "which is not in the Secret", "tx", "submit", signed, "--without-argo")
	n.replaceKey(t, 0, privateEntry, key)
	n.rollcall(t, "tx", "submit", signed, "--without-argo")
	require.Contains(t, n.validatorSet(t), parseKey(t, key).Address)
	require.NotContains(t, n.validatorSet(t), parseKey(t, oldKey).Address)
	n.awaitHealthy(t)
}
