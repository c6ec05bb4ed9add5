package census

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// modelVotes has the commits of members with equal power, whose addresses are their numbers.
type modelVotes struct {
	chain.Adapter
	set     chain.Set
	commits []chain.Commit
	read    int
}

func newModelVotes(members, blocks int, signs func(member, block int) bool) *modelVotes {
	m := &modelVotes{}
	for i := range members {
		m.set.Members = append(m.set.Members, chain.SetMember{Address: fmt.Sprint(i), Power: 1})
	}
	for block := range blocks {
		k := chain.Commit{Height: int64(block + 1), Time: time.Unix(int64(block), 0), Votes: map[string]chain.Vote{}}
		for i, member := range m.set.Members {
			k.Votes[member.Address] = chain.VoteAbsent
			if signs(i, block) {
				k.Votes[member.Address] = chain.VoteForBlock
			}
		}
		m.commits = append(m.commits, k)
	}
	return m
}

func (m *modelVotes) Commits(_ context.Context, _ chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	m.read += int(to - from + 1)
	return m.commits[from-1 : to], nil
}

func (m *modelVotes) taker() *Collector {
	return &Collector{Adapter: m, Network: &v1alpha1.ValidatorNetwork{}}
}

func (m *modelVotes) censusAt(ctx context.Context, t *Collector, height int) *Census {
	c := &Census{ConsensusSet: m.set, Commits: m.commits[height-CommitWindow : height]}
	t.readHistory(ctx, c, "node")
	for _, member := range m.set.Members {
		c.Power.Total++
		if c.CountsAsLive(member.Address) {
			c.Power.Live++
		}
	}
	return c
}

func TestAHealthyChainWithLateVotesIsSteady(t *testing.T) {
	t.Parallel()
	const readings = 1000
	for _, share := range []float64{0.7, 0.8, 0.9} {
		random := rand.New(rand.NewPCG(1, 2))
		m := newModelVotes(5, HistoryWindow+readings, func(int, int) bool { return random.Float64() < share })
		alarms := 0
		for i := range readings {
			if c := m.censusAt(t.Context(), m.taker(), HistoryWindow+i); c.Power.Live < c.Power.Total {
				alarms++
			}
		}
		require.LessOrEqual(t, alarms, readings/100, "share %v", share)
	}
}

func TestAMemberIsJudgedByItsOwnShare(t *testing.T) {
	t.Parallel()
	half := strings.Repeat(".S", 30)
	for name, c := range map[string]struct {
		votes            string
		alive, confirmed bool
	}{
		"half of the commits":           {half, true, true},
		"a gap that late votes explain": {half + ".....", true, false},
		"a longer gap":                  {half + strings.Repeat(".", 14), false, false},
		"the longest tolerated gap":     {strings.Repeat("....S", 12) + strings.Repeat(".", MaxMissedCommits), false, false},
		"two votes after an outage":     {half + strings.Repeat(".", 25) + "S..S", false, false},
		"three votes after an outage":   {half + strings.Repeat(".", 25) + "S..S.S", true, true},
		"a punctual member stops":       {strings.Repeat("S", 60) + "..", false, false},
		"it stops after a restart":      {strings.Repeat("S", 50) + "....SSSSSS..", false, false},
		"a crash loop":                  {strings.Repeat("........SSS", 6) + "..", false, false},
	} {
		m := newModelVotes(4, len(c.votes), func(member, block int) bool { return member > 0 || c.votes[block] == 'S' })
		found := &Census{ConsensusSet: m.set}
		found.SetHistory(m.commits)
		require.Equal(t, c.alive, found.CountsAsLive("0"), name)
		require.Equal(t, c.confirmed, c.alive && found.WithConfirmedPower().Power == found.Power, name)
	}
}

func TestOnlyNewSignaturesProveALateMember(t *testing.T) {
	t.Parallel()
	m := newModelVotes(4, 100, func(member, block int) bool { return member > 0 || block%2 == 1 })
	c := m.censusAt(t.Context(), m.taker(), 100)
	require.Equal(t, 2, c.SigningStreakAbove("0", 96))
	require.Equal(t, CommitWindow, c.SigningStreakAbove("0", 80), "the longest proof")
	require.InDelta(t, 0.5, c.UsualMissShare("0"), 0.02)
	require.Zero(t, c.UsualMissShare("1"))
}

func TestOlderCommitsAreReadOnceAndOnlyForLateVotes(t *testing.T) {
	t.Parallel()
	complete := newModelVotes(150, 100, func(member, _ int) bool { return member > 0 })
	complete.censusAt(t.Context(), complete.taker(), 100)
	require.Zero(t, complete.read)

	late := newModelVotes(150, 300, func(member, block int) bool { return (member+block)%4 > 0 })
	taker := late.taker()
	for _, c := range []struct{ height, read int }{{100, 50}, {101, 0}, {116, 5}, {300, 50}} {
		late.read = 0
		require.Equal(t, late.commits[c.height-HistoryWindow:c.height], late.censusAt(t.Context(), taker, c.height).history)
		require.Equal(t, c.read, late.read, "height %d", c.height)
	}
}

// On a real chain, the share of a delayed validator depends on the host. This is where the verdict changes.
func TestTheLowestShareThatCountsAsSigning(t *testing.T) {
	t.Parallel()
	const readings = 100
	for oneIn, signing := range map[int]bool{2: true, 4: true, 5: true, 6: false, 8: false, MaxMissedCommits: false} {
		m := newModelVotes(4, HistoryWindow+readings, func(member, block int) bool { return member > 0 || block%oneIn == 0 })
		for height := HistoryWindow; height < HistoryWindow+readings; height++ {
			c := m.censusAt(t.Context(), m.taker(), height)
			require.Equal(t, signing, c.CountsAsLive("0"), "in one of %d commits, at height %d", oneIn, height)
		}
	}
}
