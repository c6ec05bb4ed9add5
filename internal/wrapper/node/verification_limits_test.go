package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

func TestTheLimitsOfTheProofOfNewData(t *testing.T) {
	t.Parallel()
	const (
		unproven = "the proof continues"
		accepted = "the node keeps the new and the previous data"
		deleted  = "the previous data is deleted"
		refused  = "the new data is refused"

		patience, later = 2 * time.Minute, time.Hour
	)
	start := time.Unix(0, 0)
	// at returns a sample after some time. The node's last block is from the start.
	at := func(after time.Duration, height, head int64) sample {
		return sample{takenAt: start.Add(after), status: &chains.Node{Height: height, BlockTime: start}, peerHeight: head}
	}
	catchingUp := func(s sample) sample {
		s.status.CatchingUp = true
		return s
	}
	first := at(0, 100, 100)
	for name, c := range map[string]struct {
		samples  []sample
		last     symptoms // at the last sample
		optional bool     // the state sync, whose peers have the blocks after 100
		want     string
	}{
		"one new block":                   {samples: []sample{first, at(1, 101, 101)}, want: unproven},
		"two new blocks":                  {samples: []sample{first, at(1, 102, 102+maxInSyncLag)}, want: deleted},
		"two new blocks behind the peers": {samples: []sample{first, at(1, 102, 103+maxInSyncLag)}, want: unproven},
		"two new blocks in a block sync":  {samples: []sample{first, catchingUp(at(1, 102, 102))}, want: unproven},
		"two blocks after a sibling's":    {samples: []sample{catchingUp(at(1, 102, 500))}, optional: true, want: deleted},
		"no response after two blocks":    {samples: []sample{first, at(1, 102, 500), {takenAt: start.Add(later), peerHeight: 500}}, want: unproven},
		"no block at all":                 {samples: []sample{at(later, 0, 0), at(2*later, 0, 500)}, want: unproven},

		"a halted chain":                 {samples: []sample{first, at(minHaltAge+1, 100, 100)}, want: accepted},
		"a slow block":                   {samples: []sample{first, at(minHaltAge, 100, 100)}, want: unproven},
		"a halt that it has just joined": {samples: []sample{at(later, 100, 100), at(later+minSyncedTime, 100, 100)}, want: unproven},
		"a halt one block ahead":         {samples: []sample{first, at(later, 100, 101)}, want: unproven},
		"blocks after the halt":          {samples: []sample{first, at(later, 100, 100), at(later+1, 102, 102)}, want: deleted},
		"it is stuck after the halt":     {samples: []sample{first, at(later, 100, 100), at(2*later, 100, 500)}, want: accepted},

		"it is stuck":            {samples: []sample{first, at(patience+1, 100, 101+maxReadyLag)}, want: refused},
		"it is stuck briefly":    {samples: []sample{first, at(patience, 100, 500)}, want: unproven},
		"it is slightly behind":  {samples: []sample{first, at(later, 100, 100+maxReadyLag)}, want: unproven},
		"it migrates its data":   {samples: []sample{first, at(later, 100, 500)}, last: symptoms{migrating: true}, want: unproven},
		"consensus fails":        {samples: []sample{first}, last: symptoms{consensusFailed: true}, want: refused},
		"it fails after a proof": {samples: []sample{first, at(1, 102, 102), at(2, 102, 102)}, last: symptoms{consensusFailed: true}, want: deleted},
		"its signer is missing":  {samples: []sample{first}, last: symptoms{consensusFailed: true, kind: nodelog.SignerMissing}, want: unproven},
		"it needs an upgrade":    {samples: []sample{first}, last: symptoms{consensusFailed: true, kind: nodelog.UpgradeNeeded}, want: unproven},
		"it has a halt height":   {samples: []sample{first}, last: symptoms{consensusFailed: true, kind: nodelog.HaltReached}, want: unproven},
	} {
		home := t.TempDir()
		m := &monitor{log: discardLogger, verification: &verification{volume: resynced(t, home), stallTimeout: patience}}
		if c.optional {
			m.verification.startAtSnapshot(100)
		}
		for _, s := range c.samples[:len(c.samples)-1] {
			require.NoError(t, m.verifyData(s, symptoms{}), name)
		}
		err := m.verifyData(c.samples[len(c.samples)-1], c.last)
		_, missing := os.Stat(filepath.Join(home, "old-data", "x", previousFile))
		got := accepted
		switch {
		case err != nil:
			got = refused
		case missing != nil:
			got = deleted
		case m.verification.volume.HasUnverifiedData():
			got = unproven
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestAResultIsRepeatedOnlyWhileItsRequestExists(t *testing.T) {
	t.Parallel()
	for current, repeated := range map[string]bool{"x": true, "later": false} {
		c := site(t)
		request(t, c, nodeapi.ResyncRequest{ID: current})
		require.NoError(t, resynced(t, c.Home).AcceptNewData())
		var log strings.Builder
		v, err := resync.Open(c.Home, slog.New(slog.NewJSONHandler(&log, nil)))
		require.NoError(t, err)
		m := &monitor{settings: settingsTrial{config: c}, log: discardLogger, verification: &verification{volume: v, requestID: "x"}}
		require.NoError(t, m.verifyData(sample{takenAt: time.Now()}, symptoms{}))
		require.Equal(t, repeated, strings.Contains(log.String(), string(nodeapi.Replaced)), "the current request is %s", current)
	}
}
