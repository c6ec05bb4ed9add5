package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file renders the findings for validators that do not sign.

// finding returns the finding for such a validator. The board's own reading of a pod is newer than a census, but
// only a census explains a ready pod.
func (f *Facts) finding(m member) census.Finding {
	s := census.Subject{Network: f.Network, Order: roster.OrderOf(f.Network), Ordinal: m.ordinal, Pod: f.Pods[m.ordinal]}
	byCensus, byPod := f.Findings[m.ordinal], s.PodFinding(f.Now)
	switch state := chain.Status(m.entry.State); {
	case m.place == out && byCensus.State == census.Inactive:
		return byCensus
	case m.place == out && slices.Contains([]chain.Status{chain.Jailed, chain.Tombstoned, chain.Moved}, state):
		return s.StakeFinding(state)
	case m.place == out:
		return s.Finding(census.Verdict{Message: "the validator was unstaked or jailed, or a run ended before staking it"})
	case f.Unknown.Has(m.ordinal):
		message := "the pod is unknown, because cluster " + f.clusterOf(m.ordinal) + " cannot be read"
		return s.Finding(census.Verdict{Reason: census.ReasonClusterUnknown, Message: message})
	case f.Pods == nil:
		return s.Finding(census.Verdict{Reason: census.ReasonSilent, Message: "the pod's status is unknown"})
	case byCensus.NeedsAttention() && (byPod.Reason == census.ReasonSilent || byCensus.Reason == census.ReasonDiverged):
		return byCensus
	}
	return byPod
}

// render returns the advice for some validators, from the finding that explains most.
func (f *Facts) render(what string, members []member) Advice {
	findings := make([]census.Finding, len(members))
	for i, m := range members {
		findings[i] = f.finding(m)
	}
	found := census.Foremost(findings)
	a := Advice{What: what, Why: capitalize(sentence(found.Message)), Run: plain(f.Caller.Line(found.Command))}
	switch advice := capitalize(plain(f.Caller.Render(found.Remedy))); {
	case advice == "":
		a.Run = f.Caller.Line(remedy.Verify())
	case a.Run == "":
		a.Why += " " + sentence(advice)
	default:
		a.Why += " " + advice + ":"
	}
	return a
}

// adviseMissing returns one advice for the validators of each reason, on a running chain.
func (r *signers) adviseMissing(f *Facts) (all []Advice) {
	groups := map[census.Reason][]member{}
	var order []census.Reason
	for _, m := range r.members {
		if m.place != silent && m.place != out || r.run.restarts(m.ordinal) { // the run brings back the validators that it restarts
			continue
		}
		reason := f.finding(m).Reason
		if groups[reason] == nil {
			order = append(order, reason)
		}
		groups[reason] = append(groups[reason], m)
	}
	const most = 4 // more would not be read
	for _, reason := range order[:min(len(order), most)] {
		members, verb, state := groups[reason], " is ", "not signing"
		if len(members) > 1 {
			verb = " are "
		}
		if members[0].place == out {
			state = "not in the consensus set"
		}
		all = append(all, f.render(list(namesOf(members), "and")+verb+state, members))
	}
	return all
}
