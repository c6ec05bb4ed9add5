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
	votes string // a letter for each block
}

// signers is the verdict on a network, with what the page shows beside it.
type signers struct {
	verdict.Verdict
	members []member
	run     running
	census  *census.Census
}

// signersOf returns the verdict on the caller's census, or else on the blocks that the board has read.
func signersOf(f *Facts) *signers {
	r := &signers{run: f.currentRun(), census: f.census}
	options := verdict.Options{RunEnded: r.run.Operation == nil}
	if r.census == nil {
		r.census, options.PodsUnread, options.Explain = f.censusOfBlocks(), f.Pods == nil, f.explain
	}
	r.Verdict = network.Verdict(f.Network, r.census, options)
	for _, v := range r.Validators {
		m := member{v, letters(f.Chain.Commits, v.Address)}
		leftLongAgo := v.Standing == verdict.Released && strings.Trim(m.votes, "-") == ""
		nothingKnown := v.Address == "" && !r.Observed
		if !leftLongAgo && !nothingKnown {
			r.members = append(r.members, m)
		}
	}
	return r
}

// vital returns the members that can halt the chain by failing alone.
func (r *signers) vital() []chain.Member {
	power := r.ReliablePower()
	i := slices.IndexFunc(r.Reliable, func(m chain.Member) bool { return !power.MayStop(m.Power) })
	if i < 0 {
		return nil
	}
	return r.Reliable[i:]
}

// noneMayFail reports whether each signing member is vital.
func (r *signers) noneMayFail() bool { return len(r.vital()) == len(r.Reliable) }

// complete reports whether every member of the set signs reliably, and no validator is missing from it.
func (r *signers) complete() bool {
	return len(r.Reliable) == len(r.census.Set.Members) && r.Count(verdict.Missing) == 0
}

// needsPods reports whether the pods could explain the verdict, or change it.
func (r *signers) needsPods() bool {
	return r.State != verdict.Healthy || r.Count(verdict.Joining) > 0 || verdict.BlockOverdue(r.census)
}

// warned returns the validators that have a finding, although they do not fail.
func (r *signers) warned() (names []string) {
	for _, v := range r.Problems() {
		if v.Failure() == "" && v.Finding.Reason != census.ReasonClusterUnknown {
			names = append(names, v.Name)
		}
	}
	return names
}

// letters describes what a validator did in each block: S signed, N voted for none, A was
// absent, - was not in the set.
func letters(commits []chain.Commit, address string) string {
	b := make([]byte, len(commits))
	for i, k := range commits {
		v, in := k.Votes[address]
		switch {
		case !in:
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
