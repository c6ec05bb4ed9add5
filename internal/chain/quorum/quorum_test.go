package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMayStake(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		p    Power
		n    int64
		want bool
	}{
		"one more joins four equal ones":             {Power{4, 4}, 1, true},
		"two at once could halt four":                {Power{4, 4}, 2, false},
		"two at once are fine with five":             {Power{5, 5}, 2, true},
		"nobody joins while one of four is silent":   {Power{4, 3}, 1, false},
		"a whale that may not sign halts the others": {Power{400, 400}, 200, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, tc.want, tc.p.IsSafeToStake(tc.n))
		})
	}
}

func TestMayUnstake(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		p     Power
		part  Power
		fault int64
		want  bool
	}{
		"five to four, and one of them may fail":           {Power{5, 5}, Power{1, 1}, 1, true},
		"four to three leaves no room for a fault":         {Power{4, 4}, Power{1, 1}, 1, false},
		"four to three without a fault budget":             {Power{4, 4}, Power{1, 1}, 0, true},
		"seven to five":                                    {Power{7, 7}, Power{2, 2}, 1, true},
		"seven to four moves more than a third":            {Power{7, 7}, Power{3, 3}, 1, false},
		"five to four while another one is silent already": {Power{5, 4}, Power{1, 1}, 1, false},
		"five to four, the silent one leaves":              {Power{5, 4}, Power{1, 0}, 1, true},
		"six to four, one that leaves is silent":           {Power{6, 5}, Power{2, 1}, 1, true},
		"a halted chain unstakes nobody":                   {Power{6, 4}, Power{1, 1}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, tc.want, tc.p.IsSafeToUnstake(tc.part, 0, tc.fault))
		})
	}
}

func TestAnUnstakeCountsTheValidatorsThatTakeTheFreePlaces(t *testing.T) {
	t.Parallel()
	live, outside := Power{100, 100}, Power{}
	for name, tc := range map[string]struct {
		p       Power
		leaving []Power
		waiting []int64
		budget  int
		want    int
	}{
		"49 is the most that five validators can admit":  {Power{500, 500}, []Power{live}, []int64{49, 49}, 1, 1},
		"50 leaves no room for a fault":                  {Power{500, 500}, []Power{live}, []int64{1, 50}, 1, 0},
		"without a fault budget":                         {Power{500, 500}, []Power{live}, []int64{99}, 0, 1},
		"the second place would halt the chain":          {Power{600, 600}, []Power{live, live}, []int64{100, 100}, 0, 1},
		"one waiting validator takes only one place":     {Power{600, 600}, []Power{live, live}, []int64{100}, 0, 2},
		"a validator outside the set frees no place":     {Power{500, 500}, []Power{outside, live}, []int64{49, 49}, 1, 2},
		"a silent validator is replaced by no more":      {Power{400, 300}, []Power{{100, 0}}, []int64{100}, 1, 1},
		"a silent validator is replaced by a larger one": {Power{400, 300}, []Power{{100, 0}}, []int64{150}, 0, 0},
	} {
		require.Equal(t, tc.want, tc.p.UnstakeBatchSize(tc.leaving, []int64{100, 100, 100, 100}, tc.waiting, tc.budget), name)
	}
}

func TestBatches(t *testing.T) {
	t.Parallel()
	ones := func(n int) []int64 {
		s := make([]int64, n)
		for i := range s {
			s[i] = 1
		}
		return s
	}
	live := func(n int) []Power {
		s := make([]Power, n)
		for i := range s {
			s[i] = Power{1, 1}
		}
		return s
	}
	require.Equal(t, 1, Power{4, 4}.StakeBatchSize(ones(3)))
	require.Equal(t, 2, Power{5, 5}.StakeBatchSize(ones(3)))
	require.Equal(t, 3, Power{7, 7}.StakeBatchSize(ones(5)))
	require.Equal(t, 2, Power{7, 7}.UnstakeBatchSize(live(3), ones(4), nil, 1))
	require.Equal(t, 1, Power{5, 5}.UnstakeBatchSize(live(1), ones(4), nil, 1))
	require.Equal(t, 0, Power{4, 4}.UnstakeBatchSize(live(1), ones(3), nil, 1))
	require.Equal(t, 2, Power{7, 5}.UnstakeBatchSize([]Power{{1, 0}, {1, 0}}, ones(5), nil, 1), "two that are dead")
	require.Equal(t, 1, Power{7, 5}.UnstakeBatchSize([]Power{{1, 0}, {1, 1}}, ones(4), nil, 1), "a dead one, but no live one after it")
	require.Zero(t, Power{}.UnstakeBatchSize(nil, nil, nil, 1))
	require.Equal(t, 1, Power{4, 4}.ToleratedFailures(ones(4)))
	require.Equal(t, 2, Power{7, 7}.ToleratedFailures(ones(7)))
	require.Equal(t, 0, Power{7, 5}.ToleratedFailures(ones(5)))
	require.Equal(t, 0, Power{10, 10}.ToleratedFailures([]int64{4, 3, 3}))
}

// Every change that the rules allow is tried against the rule itself: whatever
// the newcomers do, and whichever validator of the budget fails, blocks go on.
func TestAllowedChangesKeepAQuorum(t *testing.T) {
	t.Parallel()
	for total := int64(1); total <= 40; total++ {
		for live := int64(0); live <= total; live++ {
			p := Power{total, live}
			for n := range int64(41) {
				if p.IsSafeToStake(n) {
					require.True(t, Power{total + n, live}.HasQuorum(), "stake %d at %v", n, p)
				}
				if p.KeepsQuorumIfStopped(n) {
					require.True(t, Power{total, live - n}.HasQuorum(), "stop %d at %v", n, p)
				}
				for fault := range int64(4) {
					for _, signs := range []int64{0, n / 2, n} {
						if p.IsSafeToUnstake(Power{n, signs}, 0, fault) {
							require.True(t, p.HasQuorum())
							left := p.Without(Power{n, signs})
							require.True(t, left.Without(Power{Live: fault}).HasQuorum() || signs == 0 && left.HasQuorum() && left.Margin() >= p.Margin(), "unstake %d at %v", n, p)
						}
					}
				}
			}
			if p.HasQuorum() {
				require.True(t, p.KeepsQuorumIfStopped(p.Margin()), "margin of %v", p)
				require.False(t, p.KeepsQuorumIfStopped(p.Margin()+1), "margin of %v", p)
			}
		}
	}
}

func TestMayStop(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		p      Power
		powers []int64 // that are to be restarted, in order
		others []int64
		budget int
		want   int // how many at once
	}{
		"one of four":                          {Power{4, 4}, []int64{1}, []int64{1, 1, 1}, 1, 1},
		"none of three":                        {Power{3, 3}, []int64{1}, []int64{1, 1}, 1, 0},
		"none while one of four is silent":     {Power{4, 3}, []int64{1}, []int64{1, 1}, 1, 0},
		"two of seven leave no room for fault": {Power{7, 7}, []int64{1, 1}, []int64{1, 1, 1, 1, 1}, 1, 1},
		"two of seven without a budget":        {Power{7, 7}, []int64{1, 1}, []int64{1, 1, 1, 1, 1}, 0, 2},
		"three of a crowd, and one may fail":   {Power{16, 16}, []int64{1, 1, 1}, []int64{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}, 1, 3},
		"nobody":                               {Power{4, 4}, nil, nil, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, tc.want, tc.p.StopBatchSize(tc.powers, tc.others, tc.budget))
		})
	}
}
