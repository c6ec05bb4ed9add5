//go:build sim

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

const (
	opposeProposals history.Kind = "let the delegators vote no if N is 1"
	failVotes       history.Kind = "let the next N votes fail"
	addHandlerEarly history.Kind = "give the running binary the handler of the next proposal"
)

func init() {
	topicActions[opposeProposals] = func(w *world, a history.Action, _ *validator) { w.chain.DelegatorsVoteNo = a.N == 1 }
	topicActions[failVotes] = func(w *world, a history.Action, _ *validator) { w.chain.FailingVotes = a.N }
	topicActions[addHandlerEarly] = func(w *world, _ history.Action, _ *validator) { w.chain.HandlerTooEarly = true }
}

func TestAProposedUpgrade(t *testing.T) {
	const ok, refused, twoProposals = fault.OK, fault.Refused, `(?s)UpgradeProposed.*UpgradeProposed`
	propose := on(history.UpgradeProposed, 0)
	for name, c := range map[string]expectedTrace{
		"it passes, and a repetition proposes nothing": {
			history: scenario(history.Setup{}, propose, propose), codes: []fault.Code{ok, ok}, shows: "(?s)UpgradeProposed.*Upgraded", lacks: twoProposals,
		},
		"a second run cannot propose at the same time": {
			history: scenario(history.Setup{Watcher: true}, propose, propose.during(1, 0)), codes: []fault.Code{ok, fault.LockBusy}, lacks: twoProposals,
		},
		"a new run may follow a rejection": {
			history: scenario(history.Setup{}, action{Kind: opposeProposals, N: 1}, propose, on(opposeProposals, 0), propose),
			codes:   []fault.Code{fault.Chain, ok}, shows: `result: .*proposal 1 .* was rejected`,
		},
		"failed votes are repeated": {
			history: scenario(history.Setup{}, action{Kind: failVotes, N: 7}, propose), codes: []fault.Code{ok}, shows: "Upgraded", lacks: twoProposals,
		},
		"votes that always fail are the cause of the rejection": {
			history: scenario(history.Setup{}, action{Kind: failVotes, N: 1000}, propose),
			codes:   []fault.Code{fault.Chain}, shows: `result: .*was rejected.*did not record the vote of validator-0.*out of gas`,
		},
		"a handler in the running binary is reported, and the remedy works": {
			history: scenario(history.Setup{}, on(addHandlerEarly, 0), propose, propose, on(history.RecoverImage, 0), propose),
			codes:   []fault.Code{fault.Chain, fault.Chain, ok, ok}, shows: `(?s)Upgraded.*result: .*BEFORE TRIGGER.*recover --image.*result: .*BEFORE TRIGGER`,
		},
		"a minority is refused": {
			history: scenario(history.Setup{Sole: true}, propose), codes: []fault.Code{refused}, shows: "alone, with a voting power of 100 of 500", lacks: "UpgradeProposed",
		},
		"missing operator keys are named": {
			history: scenario(history.Setup{Keyless: true}, propose), codes: []fault.Code{refused}, shows: "validator-0 cannot vote: .* operator key",
		},
		"a network that signs offline is refused": {
			history: scenario(history.Setup{Offline: true}, propose), codes: []fault.Code{refused}, shows: "signs offline",
		},
		"a stranger's proposal with the same name gets no vote": {
			history: scenario(history.Setup{}, on(proposeUpgrade, 0), propose, on(rejectProposal, 0)),
			codes:   []fault.Code{refused}, shows: `is voting on upgrade "v2"`, lacks: "vote validator-",
		},
	} {
		t.Run(name, c.check)
	}
}

func TestAnInterruptedProposalIsSubmittedOnce(t *testing.T) {
	const effectsUntilTheVote = 18
	propose := on(history.UpgradeProposed, 0)
	for effect := 1; effect <= effectsUntilTheVote; effect++ {
		for name, h := range map[string]history.History{
			"retried":  scenario(history.Setup{LateTx: true}, propose.interrupted(history.Retried, effect)),
			"repeated": scenario(history.Setup{Each: true}, propose.killedAfter(effect), propose.after(time.Second)),
		} {
			t.Run(fmt.Sprint(name, " after effect ", effect), func(t *testing.T) {
				r := play(t, h, false)
				trace := strings.Join(r.Trace, "\n")
				require.Nil(t, r.Violation, trace) // checkProposal finds a second proposal
				require.NoError(t, r.LastErr, trace)
				require.NotContains(t, trace, "proposal 2")
			})
		}
	}
	t.Run("reconcile deploys the upgrade of a run that was lost after its votes", expectedTrace{
		history: scenario(history.Setup{Watcher: true}, propose.killedAt("release the lock")), codes: []fault.Code{fault.Unexpected}, shows: "Upgraded",
	}.check)
}
