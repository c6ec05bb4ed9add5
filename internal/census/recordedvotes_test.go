package census

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// recordedVotes reads the commits of four real nodes with timeout_commit = "0s", the last of them behind a delayed link.
// A file has a line for each node and a character for each commit: # is a signature, n a vote for nil, and a dot no vote.
func recordedVotes(t *testing.T, name string) *modelVotes {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "latevotes", name+".txt"))
	require.NoError(t, err)
	lines := strings.Fields(string(text))
	m := newModelVotes(len(lines), len(lines[0]), func(member, block int) bool { return lines[member][block] == '#' })
	for member, line := range lines {
		for block, vote := range line {
			if vote == 'n' {
				m.commits[block].Votes[m.set.Members[member].Address] = chain.VoteForNil
			}
		}
	}
	return m
}

func TestRecordedVotesAroundTheLowestShare(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct{ firstStopped, lastStopped int }{
		// In 33% of the commits, with gaps of up to 8.
		"delay-25ms": {},
		// In 14%. It counts as signing through a gap of 19 commits, and stops only while fewer than three short gaps remain.
		"delay-40ms": {86, 105},
		// In 1%: two signatures show nothing.
		"delay-60ms": {HistoryWindow, 140},
	} {
		m := recordedVotes(t, name)
		for height := HistoryWindow; height <= len(m.commits); height++ {
			c := &Census{ConsensusSet: m.set}
			c.SetHistory(m.commits[:height])
			stopped := want.firstStopped <= height && height <= want.lastStopped
			assert.Equal(t, !stopped, c.CountsAsLive("3"), "%s at height %d", name, height)
			for _, near := range []string{"0", "1", "2"} {
				require.True(t, c.CountsAsLive(near), "%s: member %s at height %d", name, near, height)
			}
		}
	}
}
