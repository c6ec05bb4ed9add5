package board

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// This file builds the page's table of validators. A validator's votes are a string with one letter for each block: S
// signed, N voted nil, A absent, - not in the validator set.

// addValidators adds the table of validators and their signatures to a view.
func addValidators(view *View, f *Facts, signing *signingStatus, pageStatus pageState) {
	blocks := len(f.Chain.Commits)
	view.TableTitle = "Last recorded signing status"
	if blocks > 0 {
		view.TableTitle = fmt.Sprintf("Signatures in the last %d blocks", blocks)
		view.FirstHeight, view.LastHeight = f.Chain.Commits[0].Height, f.Chain.Commits[blocks-1].Height
	}
	for _, row := range signing.rows {
		v := ValidatorRow{Name: row.Name, Cluster: textfile.Line(f.clusterOf(row.Ordinal)), Share: formatShare(row.Power, signing.Power.Total), Votes: row.votes}
		if blocks > 0 {
			v.VotesText = describeVotes(row.votes, view.FirstHeight)
		}
		v.Note, v.HasProblem = signing.validatorNote(f, row, pageStatus)
		if f.NodesInUnreadableClusters.Has(row.Ordinal) && pageStatus != chainHalted && pageStatus != signersUnknown {
			v.Note = cmp.Or(v.Note, "signing") + ", pod unknown"
		}
		view.Validators = append(view.Validators, v)
	}
	withNote := 0
	for _, v := range view.Validators {
		if v.Note != "" {
			withNote++
		}
	}
	switch withoutNote := len(view.Validators) - withNote; {
	case withNote == 0 && withoutNote > 0:
		view.ShowMoreLabel = fmt.Sprintf("Show all %d validators, which signed every block", withoutNote)
	case withoutNote > 0:
		view.ShowMoreLabel = fmt.Sprintf("Show %d more, which signed every block", withoutNote)
	}
	if signing.ExternalCount > 0 && len(signing.rows) > 0 && pageStatus == producing {
		view.ExternalSummary = signing.describeExternal() + signing.describeRanks()
	}
}

// describeExternal summarizes the validators that Rollcall does not manage.
func (s *signingStatus) describeExternal() string {
	switch {
	case s.ExternalCount == 1 && s.ExternalSigningCount == 1:
		return "1 external validator is in the set and is signing."
	case s.ExternalCount == 1:
		return "1 external validator is in the set and is not signing."
	case s.ExternalCount == s.ExternalSigningCount:
		return fmt.Sprintf("%d external validators are in the set, and all are signing.", s.ExternalCount)
	}
	return fmt.Sprintf("%d external validators are in the set; %d of them are signing.", s.ExternalCount, s.ExternalSigningCount)
}

// validatorNote returns the text beside a validator's blocks, and whether that text reports a problem. The text is empty only
// if the validator has signed every block.
func (s *signingStatus) validatorNote(f *Facts, row validatorStatus, pageStatus pageState) (note string, hasProblem bool) {
	switch {
	case row.votes == "":
		entry := network.RosterEntryOf(f.Network, row.Ordinal)
		return pastNote(entry != nil && entry.Signing), false
	case row.SigningState == verdict.NotRequired:
		return fmt.Sprintf("left after block %d", f.Chain.Commits[0].Height+int64(strings.LastIndexAny(row.votes, "SAN"))), false
	case pageStatus != producing && pageStatus != chainHalted && pageStatus != signersUnknown:
		return pastNote(row.IsSigning()), false
	case row.SigningState == verdict.MissingFromSet:
		return row.Failure(), true
	case row.Power == 0:
		return "joining", false
	case pageStatus != producing:
		return f.podNote(row)
	case row.IsSigning() && s.run.unstakes(row.Ordinal):
		return "leaving", false
	case row.Unverified:
		progress := fmt.Sprintf("%d of %d signed", s.census.SigningStreak(row.Address), census.RequiredSignedBlocks(f.Network))
		if row.IsSigning() {
			return "new: " + progress, false
		}
		return "joining: " + progress, false
	}
	return votesNote(row, f.Chain.Commits[0].Height), row.IsFailing()
}

// pastNote returns a note in the past tense, for a validator whose current state is unknown. signed is its last known state.
func pastNote(signed bool) string {
	if signed {
		return "was signing"
	}
	return "was not signing"
}

// votesNote summarizes a validator's votes. firstHeight is the height of the first vote.
func votesNote(row validatorStatus, firstHeight int64) string {
	blocks := len(row.votes) - strings.Count(row.votes, "-")
	missed := blocks - strings.Count(row.votes, "S")
	missedInARow := len(row.votes) - len(strings.TrimRight(row.votes, "AN"))
	switch {
	case row.IsFailing() && missedInARow == len(row.votes):
		return fmt.Sprintf("missed last %d+ blocks", missedInARow)
	case row.IsFailing() && missedInARow == 1:
		return "missed the last block"
	case row.IsFailing() && missedInARow > 0:
		return fmt.Sprintf("missed last %d blocks", missedInARow)
	case missed > 0:
		return fmt.Sprintf("missed %d of %d", missed, blocks)
	case row.HasProblem() && row.Finding.Reason != census.ReasonClusterUnknown:
		return "signing, needs attention"
	case blocks < len(row.votes):
		return fmt.Sprintf("signing since block %d", firstHeight+int64(strings.LastIndex(row.votes, "-"))+1)
	}
	return ""
}

// podNote describes a validator by its pod, for use when no new block shows whether it signs.
func (f *Facts) podNote(row validatorStatus) (note string, hasProblem bool) {
	switch {
	case f.Pods == nil:
		return "pod unknown", false
	case f.NodesInUnreadableClusters.Has(row.Ordinal):
		return "pod unknown", true
	case row.PodReady:
		return "pod ready", false
	}
	return "pod not ready", true
}

// describeVotes puts a validator's vote letters into words, for screen readers.
func describeVotes(votes string, firstHeight int64) string {
	var missed []string
	for i, vote := range votes {
		if vote == 'A' || vote == 'N' {
			missed = append(missed, strconv.FormatInt(firstHeight+int64(i), 10))
		}
	}
	outsideSet := strings.Count(votes, "-")
	description := fmt.Sprintf("signed %d of %d blocks", len(votes)-outsideSet-len(missed), len(votes)-outsideSet)
	const maxListed = 5
	switch {
	case len(missed) > maxListed:
		description += ", missed " + strings.Join(missed[len(missed)-maxListed:], ", ") + " and earlier blocks"
	case len(missed) > 0:
		description += ", missed " + strings.Join(missed, ", ")
	}
	if outsideSet > 0 {
		description += fmt.Sprintf(", was not in the set for %d", outsideSet)
	}
	return description
}
