package board

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file evaluates which validators are signing, and which of them the chain cannot do without. Package verdict
// judges the network's health from a census, which is the observed state of the validators and their pods.

// validatorStatus is a validator that has a row on the page.
type validatorStatus struct {
	verdict.Validator
	votes string // a letter for each block; see voteLetters
}

// signingStatus is the evaluation of which validators are signing. It adds to the verdict the data that the page needs.
type signingStatus struct {
	verdict.Verdict
	rows   []validatorStatus
	run    activeRun
	census *census.Census // the snapshot of the validators on which the verdict is based
}

// signingStatusOf evaluates the census in f if there is one. Otherwise it evaluates the blocks that the board has read.
func signingStatusOf(f *Facts) *signingStatus {
	signing := &signingStatus{run: f.currentRun(), census: f.providedCensus}
	options := verdict.Options{RunEnded: signing.run.Operation == nil}
	if signing.census == nil {
		signing.census = f.partialCensus()
		options.LacksPodData, options.HasUnknownPods = f.Pods == nil, len(f.NodesInUnreadableClusters) > 0
		options.FindingFor = f.findProblem
	}
	signing.Verdict = network.EvaluateHealth(f.Network, signing.census, options)
	for _, v := range signing.Validators {
		row := validatorStatus{v, voteLetters(f.Chain.Commits, v.Address)}
		leftLongAgo := v.SigningState == verdict.NotRequired && strings.Trim(row.votes, "-") == ""
		nothingKnown := v.Address == "" && !signing.SignersKnown
		if !leftLongAgo && !nothingKnown {
			signing.rows = append(signing.rows, row)
		}
	}
	return signing
}

// criticalValidators returns the signing validators whose failure alone would halt the chain.
func (s *signingStatus) criticalValidators() []chain.SetMember {
	power := s.VerifiedPower()
	// VerifiedSigners are the signing validators, except for new ones that have signed too few blocks to be counted. They are sorted by
	// ascending voting power. So if the chain loses its quorum without one of them, the same is true of all that follow.
	i := slices.IndexFunc(s.VerifiedSigners, func(m chain.SetMember) bool { return !power.KeepsQuorumIfStopped(m.Power) })
	if i < 0 {
		return nil
	}
	return s.VerifiedSigners[i:]
}

// isEveryValidatorCritical reports whether the failure of any signing validator would halt the chain.
func (s *signingStatus) isEveryValidatorCritical() bool {
	return len(s.criticalValidators()) == len(s.VerifiedSigners)
}

// isFullSetSigning reports whether every validator in the active set signs reliably, and no managed validator is missing from
// that set.
func (s *signingStatus) isFullSetSigning() bool {
	return len(s.VerifiedSigners) == len(s.census.ConsensusSet.Members) && s.Count(verdict.MissingFromSet) == 0
}

// needsPods reports whether the pods could explain the verdict, or change it.
func (s *signingStatus) needsPods() bool {
	return s.State != verdict.Healthy || s.Count(verdict.Joining) > 0 || verdict.IsBlockOverdue(s.census)
}

// namesWithWarnings returns the names of the validators that have a warning but no failure.
func (s *signingStatus) namesWithWarnings() (names []string) {
	for _, v := range s.ValidatorsWithProblems() {
		if v.Failure() == "" && v.Finding.Reason != census.ReasonClusterUnknown {
			names = append(names, v.Name)
		}
	}
	return names
}

// voteLetters returns a validator's vote in each block: S signed, N voted nil, A absent, - not in the set.
func voteLetters(commits []chain.Commit, address string) string {
	letters := make([]byte, len(commits))
	for i, commit := range commits {
		vote, inSet := commit.Votes[address]
		switch {
		case !inSet:
			letters[i] = '-'
		case vote == chain.VoteForBlock:
			letters[i] = 'S'
		case vote == chain.VoteForNil:
			letters[i] = 'N'
		default:
			letters[i] = 'A'
		}
	}
	return string(letters)
}
