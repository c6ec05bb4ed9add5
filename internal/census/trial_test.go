package census

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// restartHeight is the last block of the previous pod.
const restartHeight = HistoryWindow

// playTrial follows member 0 with a census at every so many blocks, and returns whether it passes or fails.
func playTrial(t *testing.T, m *modelVotes, every int) (passes, fails bool) {
	t.Helper()
	const blocks = 5
	taker := m.taker()
	trial := &Trial{Address: "0", CountAboveHeight: restartHeight, PreviousPod: PreviousPod{Address: "0", Height: restartHeight}, TestsNewTemplate: true}
	for height := restartHeight + every; height <= len(m.commits); height += every {
		c := m.censusAt(t.Context(), taker, height)
		taker.ObserveTrials(t.Context(), c, []*Trial{trial})
		if trial.DescribeShortfall() != "" {
			return false, true
		}
		if c.SigningStreakAbove("0", restartHeight) >= blocks && trial.UnmetRequirement(blocks) == "" {
			return true, false
		}
	}
	return false, false
}

func TestTheErrorRatesOfATrial(t *testing.T) {
	t.Parallel()
	const trials = 200
	for _, test := range []struct {
		usual, now float64
		good       bool
	}{{0.95, 0.95, true}, {0.95, 0.85, true}, {0.8, 0.8, true}, {0.67, 0.67, true}, {1, 0.3, false}, {0.8, 0.25, false}, {0.67, 0.2, false}} {
		random, right := rand.New(rand.NewPCG(1, 2)), 0
		for range trials {
			m := newModelVotes(5, restartHeight+maxSampleCommits, func(member, block int) bool {
				if member == 0 && block >= restartHeight {
					return random.Float64() < test.now
				}
				return random.Float64() < test.usual
			})
			passes, fails := playTrial(t, m, 1)
			if passes == test.good && fails != test.good {
				right++
			}
		}
		require.GreaterOrEqual(t, right, trials*98/100, "%+v", test)
	}
}

func TestBurstsOnAFastChainProveNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		votes string
		good  bool
	}{
		"every block":       {"#", true},
		"single late votes": {"###########.######.#######.#.#######.###.#..##.", true},
		"long time slices":  {strings.Repeat("#", 25) + strings.Repeat(".", 10), false},
		"short time slices": {"######......###.....####.....####........", false},
	} {
		m := newModelVotes(4, restartHeight+400, func(member, block int) bool {
			return member > 0 || block < restartHeight || test.votes[(block-restartHeight)%len(test.votes)] == '#'
		})
		for i := range m.commits {
			m.commits[i].Time = time.Unix(0, 0).Add(time.Duration(i) * 50 * time.Millisecond)
		}
		for _, every := range []int{1, 35} { // a census may come only after many blocks
			passes, fails := playTrial(t, m, every)
			require.Equal(t, test.good, passes, name)
			require.Equal(t, !test.good, fails, name)
		}
	}
}
