package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file chooses the height for a proposed upgrade. The chain must reach that height only after the voting period.

const (
	// minVotingBlocks is the shortest voting period, in blocks, that leaves time to vote after the proposal is included.
	minVotingBlocks = 4
	// leadTime and leadBlocks are the margin for getting the proposal included, and for preparing the upgrade after
	// the vote.
	leadTime   = 10 * time.Second
	leadBlocks = 10
)

// blockTimes returns the shortest and the usual time between the recent blocks. The usual time is the median or the
// average, whichever is lower, because a few slow blocks after a restart distort the average.
func blockTimes(snapshot *census.Census) (fastest, usual time.Duration) {
	var gaps []time.Duration
	for i := 1; i < len(snapshot.Commits); i++ {
		gap := snapshot.Commits[i].Time.Sub(snapshot.Commits[i-1].Time)
		gaps = append(gaps, max(gap, snapshot.BlockInterval/3)) // block timestamps jitter, so very short gaps are not trusted
	}
	if len(gaps) == 0 {
		return snapshot.BlockInterval, snapshot.BlockInterval
	}
	slices.Sort(gaps)
	return min(snapshot.BlockInterval, gaps[0]), min(snapshot.BlockInterval, gaps[(len(gaps)-1)/2])
}

// proposedHeight returns a height that the chain reaches only after the vote, because x/upgrade rejects a past
// height. The default height assumes the fastest block time. A height that the user specifies is checked only
// against the usual block time.
func proposedHeight(snapshot *census.Census, period time.Duration, target Target) (int64, error) {
	if snapshot.BlockInterval <= 0 {
		return 0, fault.New(fault.Transient, "the chain has too few blocks to measure its block time")
	}
	fastest, usual := blockTimes(snapshot)
	if period < minVotingBlocks*fastest {
		return 0, fault.New(fault.Refused, "the voting period of %s is shorter than the %d blocks that the votes may need",
			period, minVotingBlocks).
			WithAdvice("%s", manualVoteAdvice(target))
	}
	earliest := snapshot.Height + int64((period+leadTime)/usual) + leadBlocks
	if target.Height != 0 && int64(target.Height) < earliest {
		return 0, fault.New(fault.Refused, "the chain may reach height %d before the voting period of %s ends", target.Height, period).
			WithAdvice("omit the height, or specify a height well above %d", earliest)
	}
	defaultHeight := snapshot.Height + int64((period+period/10+leadTime)/fastest) + leadBlocks
	return cmp.Or(int64(target.Height), defaultHeight), nil
}

// describeHeight explains a result of proposedHeight: how long after the vote the chain reaches it, and on what
// assumption.
func describeHeight(snapshot *census.Census, period time.Duration, target Target, height int64) string {
	fastest, usual := blockTimes(snapshot)
	timeAfterVote := census.FormatBlocks(int(height-snapshot.Height-int64(period/usual)), usual) + ", after the vote"
	if target.Height != 0 {
		return fmt.Sprintf("%s at %s per block; the proposal fails if the chain passes it during the vote",
			timeAfterVote, usual.Round(time.Millisecond))
	}
	return fmt.Sprintf("%s; it allows for a 10%% longer vote at the fastest recent block time, %s; for a long vote, set --height",
		timeAfterVote, fastest.Round(time.Millisecond))
}
