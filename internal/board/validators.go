package board

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// addValidators adds the table of validators and their signatures to a view.
func addValidators(p *View, f *Facts, r *signers, s state) {
	blocks := len(f.Chain.Commits)
	p.TableTitle = "Last recorded signing status"
	if blocks > 0 {
		p.TableTitle = fmt.Sprintf("Signatures in the last %d blocks", blocks)
		p.First, p.Last = f.Chain.Commits[0].Height, f.Chain.Commits[blocks-1].Height
	}
	for _, m := range r.members {
		v := Validator{Name: m.Name, Cluster: sanitize(f.clusterOf(m.Ordinal)), Share: share(m.Power, r.Power.Total), Votes: m.votes}
		if blocks > 0 {
			v.VotesText = describeVotes(m.votes, p.First)
		}
		v.Note, v.Wrong = r.note(f, m, s)
		if f.Unknown.Has(m.Ordinal) && s != chainHalted && s != signersUnknown {
			v.Note = cmp.Or(v.Note, "signing") + ", pod unknown"
		}
		p.Validators = append(p.Validators, v)
	}
	withNote := 0
	for _, v := range p.Validators {
		if v.Note != "" {
			withNote++
		}
	}
	switch rest := len(p.Validators) - withNote; {
	case withNote == 0 && rest > 0:
		p.More = fmt.Sprintf("Show all %d validators, which signed every block", rest)
	case rest > 0:
		p.More = fmt.Sprintf("Show %d more, which signed every block", rest)
	}
	if r.External > 0 && len(r.members) > 0 && s == producing {
		p.Others = r.describeExternal() + r.ranks()
	}
}

// describeExternal summarizes the validators that Rollcall does not manage.
func (r *signers) describeExternal() string {
	switch {
	case r.External == 1 && r.ExternalSigning == 1:
		return "1 external validator is in the set and is signing."
	case r.External == 1:
		return "1 external validator is in the set and is not signing."
	case r.External == r.ExternalSigning:
		return fmt.Sprintf("%d external validators are in the set, and all are signing.", r.External)
	}
	return fmt.Sprintf("%d external validators are in the set; %d of them are signing.", r.External, r.ExternalSigning)
}

// note returns the text beside a validator's blocks, and whether that text reports a problem. The text is empty only
// if the validator has signed every block.
func (r *signers) note(f *Facts, m member, s state) (note string, wrong bool) {
	switch {
	case m.votes == "":
		entry := network.Entry(f.Network, m.Ordinal)
		return pastNote(entry != nil && entry.Signing), false
	case m.Standing == verdict.Released:
		return fmt.Sprintf("left after block %d", f.Chain.Commits[0].Height+int64(strings.LastIndexAny(m.votes, "SAN"))), false
	case s != producing && s != chainHalted && s != signersUnknown:
		return pastNote(m.Signs()), false
	case m.Standing == verdict.Missing:
		return m.Failure(), true
	case m.Power == 0:
		return "joining", false
	case s != producing:
		return f.podNote(m)
	case m.Signs() && r.run.unstakes(m.Ordinal):
		return "leaving", false
	case m.Unverified:
		progress := fmt.Sprintf("%d of %d signed", r.census.Streak(m.Address), census.ProofBlocks(f.Network))
		if m.Signs() {
			return "new: " + progress, false
		}
		return "joining: " + progress, false
	}
	return votesNote(m, f.Chain.Commits[0].Height), m.Failing()
}

func pastNote(signed bool) string {
	if signed {
		return "was signing"
	}
	return "was not signing"
}

// votesNote summarizes a validator's votes. first is the height of the first vote.
func votesNote(m member, first int64) string {
	blocks := len(m.votes) - strings.Count(m.votes, "-")
	missed := blocks - strings.Count(m.votes, "S")
	missedInARow := len(m.votes) - len(strings.TrimRight(m.votes, "AN"))
	switch {
	case m.Failing() && missedInARow == len(m.votes):
		return fmt.Sprintf("missed last %d+ blocks", missedInARow)
	case m.Failing() && missedInARow == 1:
		return "missed the last block"
	case m.Failing() && missedInARow > 0:
		return fmt.Sprintf("missed last %d blocks", missedInARow)
	case missed > 0:
		return fmt.Sprintf("missed %d of %d", missed, blocks)
	case m.HasProblem() && m.Finding.Reason != census.ReasonClusterUnknown:
		return "signing, needs attention"
	case blocks < len(m.votes):
		return fmt.Sprintf("signing since block %d", first+int64(strings.LastIndex(m.votes, "-"))+1)
	}
	return ""
}

// podNote describes a validator by its pod, for use when no new block shows whether it signs.
func (f *Facts) podNote(m member) (note string, wrong bool) {
	switch {
	case f.Pods == nil:
		return "pod unknown", false
	case f.Unknown.Has(m.Ordinal):
		return "pod unknown", true
	case m.PodReady:
		return "pod ready", false
	}
	return "pod not ready", true
}

// describeVotes puts a validator's vote letters into words, for screen readers.
func describeVotes(votes string, first int64) string {
	var missed []string
	for i, v := range votes {
		if v == 'A' || v == 'N' {
			missed = append(missed, strconv.FormatInt(first+int64(i), 10))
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
