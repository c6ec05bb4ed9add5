package board

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// member is a validator that has a row on the page.
type member struct {
	verdict.Validator
	votes string // a letter for each block; see voteLetters
}

// signers evaluates which validators are signing. It extends the verdict on the network's health with the data that
// the page needs.
type signers struct {
	verdict.Verdict
	members []member
	run     activeRun
	census  *census.Census // the snapshot of the validators on which the verdict is based
}

// signersOf evaluates the caller's census if there is one, and otherwise the blocks that the board has read.
func signersOf(f *Facts) *signers {
	r := &signers{run: f.currentRun(), census: f.census}
	options := verdict.Options{RunEnded: r.run.Operation == nil}
	if r.census == nil {
		r.census = f.censusOfBlocks()
		options.PodsUnread = f.Pods == nil
		options.Explain = f.explain
	}
	r.Verdict = network.Verdict(f.Network, r.census, options)
	for _, v := range r.Validators {
		m := member{v, voteLetters(f.Chain.Commits, v.Address)}
		leftLongAgo := v.Standing == verdict.Released && strings.Trim(m.votes, "-") == ""
		nothingKnown := v.Address == "" && !r.Observed
		if !leftLongAgo && !nothingKnown {
			r.members = append(r.members, m)
		}
	}
	return r
}

// critical returns the signing validators whose failure alone would halt the chain.
func (r *signers) critical() []chain.Member {
	power := r.ReliablePower()
	i := slices.IndexFunc(r.Reliable, func(m chain.Member) bool { return !power.MayStop(m.Power) })
	if i < 0 {
		return nil
	}
	return r.Reliable[i:]
}

// noneMayFail reports whether the failure of any signing validator would halt the chain.
func (r *signers) noneMayFail() bool { return len(r.critical()) == len(r.Reliable) }

// complete reports whether every member of the set signs reliably, and no validator is missing from it.
func (r *signers) complete() bool {
	return len(r.Reliable) == len(r.census.Set.Members) && r.Count(verdict.Missing) == 0
}

// needsPods reports whether the pods could explain the verdict, or change it.
func (r *signers) needsPods() bool {
	return r.State != verdict.Healthy || r.Count(verdict.Joining) > 0 || verdict.BlockOverdue(r.census)
}

// warned returns the names of the validators that have a warning but no failure.
func (r *signers) warned() (names []string) {
	for _, v := range r.Problems() {
		if v.Failure() == "" && v.Finding.Reason != census.ReasonClusterUnknown {
			names = append(names, v.Name)
		}
	}
	return names
}

// voteLetters returns a validator's vote in each block: S signed, N voted nil, A absent, - not in the set.
func voteLetters(commits []chain.Commit, address string) string {
	b := make([]byte, len(commits))
	for i, commit := range commits {
		v, inSet := commit.Votes[address]
		switch {
		case !inSet:
			b[i] = '-'
		case v == chain.ForBlock:
			b[i] = 'S'
		case v == chain.ForNil:
			b[i] = 'N'
		default:
			b[i] = 'A'
		}
	}
	return string(b)
}
