//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// Each long outage has its own validator, so that missed blocks do not add up to a jailing.
const matrixMoved, matrixSynced, matrixRestored, matrixJailed = 0, 1, 2, 3

func matrixAdopt(t *testing.T, s *matrixSite) {
	s.adopt(t, "--network", s.namespace, s.operatorFlag(t, matrixJailed))
	require.Subset(t, s.resource(t).Spec.Chain.Options, map[string]string{"bech32Prefix": s.release.Prefix, "denom": s.release.Denom})
	s.patchResource(t, `{"spec": {"safety": {"signedBlocks": 3}}}`) // a row proves more than a dozen restarts
}

func matrixRoll(t *testing.T, s *matrixSite) {
	before, began := s.podUIDs(t), s.height(t)
	s.kubectl(t, "set", "env", "statefulsets", "-l", validatorSelector, "--containers=node", "ROLLED=true")
	if !s.operate(t, "roll") {
		return
	}
	s.rollBlocks = s.height(t) - began
	s.requireAllRestarted(t, before)
	for i := range s.validators {
		require.Contains(t, fmt.Sprint(s.pod(t, i).Spec.Containers[0].Env), "ROLLED")
	}
}

func matrixHaltHeight(t *testing.T, s *matrixSite) {
	if s.row.plain { // the daemon is built without the linker flag that gives it a name
		s.patchResource(t, fmt.Sprintf(`{"spec": {"chain": {"options": {"haltHeightVariable": "%s_HALT_HEIGHT"}}}}`, strings.ToUpper(s.release.command)))
	}
	height := s.height(t) + max(90, 2*s.rollBlocks) // Rollcall abandons a height that its roll cannot reach
	if s.refusal == "" {
		s.audit.plannedHalts = append(s.audit.plannedHalts, height)
	}
	if !s.operate(t, "upgrade", s.forked, "--halt-height", fmt.Sprint(height)) {
		return
	}
	require.Greater(t, s.height(t), height, "success was reported before the halt height")
	s.requireImage(t, s.forked)
	require.True(t, s.resource(t).Status.Upgrades[0].Applied)
	for i := range s.validators {
		require.Zero(t, workload.HaltHeight(workload.NodeContainer(s.pod(t, i))), "halt height of %s", validator(i))
	}
}

func matrixStateSync(t *testing.T, s *matrixSite) {
	if matrixResync(t, s, matrixSynced) {
		require.Greater(t, recoveryEarliest(t, s.network, matrixSynced), int64(recoveryInterval))
	}
}

func matrixArchive(t *testing.T, s *matrixSite) {
	var beside []string
	if s.row.contracts {
		beside = []string{"wasm"}
	}
	archive := recoveryArchive(t, s.network, 0, beside...)
	matrixResync(t, s, matrixRestored, "--snapshot", recoveryPublish(t, map[string][]byte{"good": archive})+"good", "--sha256", recoveryDigest(archive))
}

// matrixResync replaces the data of a validator that signs, and reports whether that took place.
func matrixResync(t *testing.T, s *matrixSite, ordinal int, flags ...string) bool {
	t.Helper()
	before, limited := s.podUIDs(t), s.onPoll
	recoveryKeepsState(t, s.network, ordinal)
	keepsState := s.onPoll
	s.onPoll = func() { limited(); keepsState() }
	recoveryShell(t, s.network, ordinal, "touch data/state.db/previous")
	if s.row.contracts { // otherwise the contract would execute even if the resync did not restore its code
		recoveryShell(t, s.network, ordinal, "rm -r wasm/wasm/state/wasm/* wasm/wasm/cache/modules/*")
	}
	if !s.operate(t, append([]string{"resync", validator(ordinal), "--yes"}, flags...)...) {
		recoveryShell(t, s.network, ordinal, "rm data/state.db/previous")
		return false
	}
	recoveryShell(t, s.network, ordinal, "test ! -e data/state.db/previous; test ! -e old-data")
	s.requireOnlyRestarted(t, before, ordinal)
	if s.row.contracts {
		s.executeContract(t, ordinal)
	}
	return true
}

// Half of the validators are gone, and the other half wait in the middle of a round.
func matrixRecover(t *testing.T, s *matrixSite) {
	before := s.podUIDs(t)
	s.audit.haltExpected = true
	s.runOnly(t, 2)
	height := s.height(t)
	if s.each { // Rollcall leaves the replicas of adopted StatefulSets to their owner
		s.refusal = "scale statefulset validator-2-node validator-3-node --replicas=1"
		s.operate(t, "recover", "--image", s.fixed, "--yes")
		s.kubectl(t, "set", "image", "statefulset", "validator-2-node", "validator-3-node", "node="+s.fixed+"-missing") // the chain stays halted
		s.runOnly(t, s.validators)
	}
	out := s.run(t, fault.OK, "recover", "--image", s.fixed, "--yes")
	t.Log(out)
	require.Contains(t, out, "too little voting power")
	require.Greater(t, s.height(t), height, "success was reported without a new block")
	s.requireAllRestarted(t, before)
	s.requireImage(t, s.fixed)
	s.awaitHealthy(t)
	s.audit.haltExpected = false
}

func matrixUnjail(t *testing.T, s *matrixSite) {
	// Every turn of an absent proposer costs a timeout, so a small validator is jailed much sooner.
	entry, account := s.rosterEntry(t, matrixJailed), s.operatorAddress(t)
	s.broadcast(t, account, fmt.Sprintf(`{"@type": "/cosmos.staking.v1beta1.MsgUndelegate", "delegator_address": %q, "validator_address": %q,
		"amount": {"denom": %q, "amount": "90000000"}}`, account, s.chainCLI(t, "", "keys", "show", "operator", "--address", "--bech=val"), s.release.Denom))
	s.query(t, "the lower voting power", func(ctx context.Context, node chainview.Node) error {
		powers, err := node.Power(ctx, s.audit.height)
		if err == nil && powers[entry.Address] != 10 {
			err = fmt.Errorf("the powers are %v", powers)
		}
		return err
	})

	s.audit.plannedJails = append(s.audit.plannedJails, entry.Address)
	s.runOnly(t, matrixJailed)
	s.until(t, "the jailing", func() bool { return !slices.Contains(s.validatorSet(t), entry.Address) })
	s.runOnly(t, s.validators)
	s.awaitPod(t, matrixJailed, "to be ready", isReady)
	sent := s.transactions(t)
	s.operate(t, "unjail", validator(matrixJailed))
	require.Contains(t, s.validatorSet(t), entry.Address)
	require.Equal(t, sent+1, s.transactions(t), "transactions")
}

func matrixHandover(t *testing.T, s *matrixSite) {
	before, key := s.podUIDs(t), s.secret(t, matrixMoved).Data[privateEntry]
	s.replaceKey(t, matrixMoved, publicEntry, parseKey(t, key).Public)
	p := s.submit(t, "handover", validator(matrixMoved))
	var floor int64
	s.during(t, p, "the minimum signing height", func() bool {
		if transition := s.rosterEntry(t, matrixMoved).Transition; transition != nil {
			floor = transition.MinSigningHeight
		}
		return floor > 0
	})
	s.requireSilentFrom(t, parseKey(t, key).Address, floor)
	s.startSigner(t, s.signer, matrixMoved, key, floor)
	s.requireExit(t, p, fault.OK)
	t.Log(p.output.String())
	require.True(t, s.rosterEntry(t, matrixMoved).RemoteSigner)
	s.requireOnlyRestarted(t, before, matrixMoved)
}
