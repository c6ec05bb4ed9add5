package board

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// place is where one of our validators stands.
type place int

const (
	signs  place = iota
	joins        // on its way into the set, or in it and not proven yet
	silent       // in the set, and doesn't sign
	out          // not in the set, though it should be
	left         // went as it was meant to
)

// member is one of this deployment's validators.
type member struct {
	name    string
	ordinal int
	address string
	place   place
	power   int64
	votes   string // a letter for each block
	entry   *v1alpha1.RosterEntry
}

// signers are the validators that sign, by the rules with which Rollcall refuses a change.
type signers struct {
	members []member
	run     running
	proof   int // signatures in a row that prove a newcomer
	census  census.Census
	power   quorum.Power
	live    []chain.Member // the weakest first
	silent  []int64
	others  int // members of the set that aren't ours
	heard   int // of those, the ones that sign
}

// signersOf finds the validators that sign. The last commits of a halted chain are complete, because
// it stopped right after them, so the pods show which validators are missing.
func signersOf(f *Facts) *signers {
	commits := f.Chain.Commits
	r := &signers{run: f.currentRun(), proof: census.ProofBlocks(f.Network), census: census.Census{Set: f.Chain.Set}}
	r.census.SetHistory(commits)
	r.power.Total = f.Chain.Set.Power()
	ready := map[string]bool{}
	halted := f.Chain.Stands && !f.Chain.Idle && f.Pods != nil
	ours := map[string]bool{}
	order := roster.OrderOf(f.Network)
	for i := range f.Network.Status.Roster {
		e := &f.Network.Status.Roster[i]
		o := int(e.Ordinal)
		ours[e.Address], ready[e.Address] = true, slices.ContainsFunc(order.NodesOf(roster.Ordinals{o}), func(node int) bool {
			return workload.Ready(f.Pods[node])
		})
		m := member{name: order.Name(o), ordinal: o, address: e.Address, votes: letters(commits, e.Address), entry: e}
		m.place, m.power = r.place(e, order.IsRetired(o))
		if halted && m.power > 0 {
			m.place = map[bool]place{true: signs, false: silent}[ready[e.Address]]
		}
		if m.place != left || strings.Trim(m.votes, "-") != "" {
			r.members = append(r.members, m)
		}
	}
	for _, m := range f.Chain.Set.Members {
		alive := r.census.Alive(m.Address) && !(ours[m.Address] && r.unproven(m.Address))
		if halted && ours[m.Address] {
			alive = ready[m.Address]
		}
		r.count(m, alive, ours[m.Address])
	}
	slices.SortFunc(r.live, func(a, b chain.Member) int { return cmp.Compare(a.Power, b.Power) })
	slices.Sort(r.silent)
	return r
}

func (r *signers) count(m chain.Member, alive, own bool) {
	if !own {
		r.others++
	}
	if !alive {
		r.silent = append(r.silent, m.Power)
		return
	}
	if !own {
		r.heard++
	}
	r.power.Live += m.Power
	r.live = append(r.live, m)
}

// place finds where a validator stands, and its power in the set. Who was in it by the record
// and isn't any more is missing, unless that was meant.
func (r *signers) place(e *v1alpha1.RosterEntry, retired bool) (place, int64) {
	m, in := r.census.Set.Find(e.Address)
	switch o := int(e.Ordinal); {
	case in && r.unproven(e.Address):
		return joins, m.Power
	case in && r.census.Alive(e.Address):
		return signs, m.Power
	case in:
		return silent, m.Power
	case r.run.brings(o):
		return joins, 0
	case e.JoinedHeight > 0 && e.LeftHeight == 0 && !retired && !r.run.mayTake(o):
		return out, 0
	}
	return left, 0
}

func (r *signers) unproven(address string) bool { return r.census.Unproven(address, r.proof) }

// are counts the validators that stand somewhere.
func (r *signers) are(p ...place) (n int) {
	for _, m := range r.members {
		if slices.Contains(p, m.place) {
			n++
		}
	}
	return n
}

// faults is how many of the strongest validators may fail.
func (r *signers) faults() int {
	live := make([]int64, len(r.live))
	for i, m := range r.live {
		live[i] = m.Power
	}
	return r.power.Faults(live)
}

// vital are those that must not fail, not even alone.
func (r *signers) vital() []chain.Member {
	i := slices.IndexFunc(r.live, func(m chain.Member) bool { return !r.power.MayStop(m.Power) })
	if i < 0 {
		return nil
	}
	return r.live[i:]
}

// missed reports whether a validator is missing or joining, so that the pods are worth reading.
func (r *signers) missed() bool { return r.are(silent, joins, out) > 0 }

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
