package nodelog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheMessagesOfChainNodes(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]Message{
		`INF committed state height=7`:                                        {},
		`Error: unknown flag`:                                                 {Kind: Error},
		`fatal error: out of memory`:                                          {Kind: Panic},
		`ERR CONSENSUS FAILURE!!! err="disk full"`:                            {Kind: ConsensusFailure, Offset: 4},
		`State sync failed`:                                                   {Kind: StateSyncFailure},
		`Failed to switch to block sync`:                                      {Kind: StateSyncFailure},
		`can't get pubkey: endpoint connection timed out`:                     {Kind: SignerMissing},
		`error with private validator socket client`:                          {Kind: SignerMissing},
		`Error: halt per configuration height 120 time 0`:                     {Kind: HaltReached, Height: 120, Offset: 7},
		`halting node per configuration height=120 time=0`:                    {Kind: HaltReached},
		`wrong app version 0, upgrade handler is missing for v2 upgrade plan`: {Kind: BinaryTooOld, Upgrade: "v2"},
		`BINARY UPDATED BEFORE TRIGGER! UPGRADE \"v2\" - in binary`:           {Kind: BinaryTooNew, Upgrade: "v2"},
		`BINARY UPDATED BEFORE TRIGGER!`:                                      {Kind: BinaryTooNew},
		`panic: UPGRADE "v2" NEEDED at height: 500: `:                         {Kind: UpgradeNeeded, Upgrade: "v2", Height: 500, Offset: 7},
		`UPGRADE \\\"v 2\\\" NEEDED at height 500`:                            {Kind: UpgradeNeeded, Upgrade: "v 2", Height: 500},
		`UPGRADE "v2" NEEDED at height: 99999999999999999999`:                 {Kind: UpgradeNeeded, Upgrade: "v2"},
	} {
		require.Equal(t, want, Parse(line), line)
	}
}

func TestTheLastMessageOfAKindCounts(t *testing.T) {
	t.Parallel()
	const log = "UPGRADE \"v1\" NEEDED at height: 9\nUPGRADE \"v2\" NEEDED at height: 500\npanic: later\n"
	require.Equal(t, Message{Kind: UpgradeNeeded, Upgrade: "v2", Height: 500}, LastMessage(log, UpgradeNeeded, BinaryTooOld))
	require.Zero(t, LastMessage(log, HaltReached))
}
