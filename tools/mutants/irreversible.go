package main

// irreversible lists, by package, the functions that permit something irreversible. The unit tests of
// the function's own package must notice each of its mutants, unless reasons.go explains why they cannot.
var irreversible = map[string][]string{
	// The stop of a pod.
	"internal/chain/quorum":   {everyFunction},
	"internal/plan/rollout":   {everyFunction},
	"internal/step/admission": {everyFunction},

	// A transaction: who gets one, when it is sent, and when it is sent again.
	"internal/chain": {"pendingTx.poll", "pendingTx.broadcast"},
	"internal/plan":  {"Joining", "Leaving", "Remaining", "Settling", "Admit", "ProtectDelegations", "RefuseResend"},
	"steps/internal/staking": {
		"NextBatch", "pickConfirmed", "allNodesResponded", "sendOne", "Sender.Transact", "awaitAll", "outcome", "showsEffect", "repeats",
		"Sender.recheck", "Sender.refuseChangedKey",
	},
	"steps/stake":                       {"queue.pick", "queue.admitted", "unproven"},
	"steps/unstake":                     {"pick"},
	"steps/internal/operations/rotate":  {"rotation.send", "rotation.rotated", "rotation.runsNewKey"},
	"steps/internal/operations/unjail":  {"pick"},
	"steps/internal/operations/upgrade": {"needsVote", "ballot.findVoters", "ballot.findProposal", "ballot.cast", "ballot.lacksVotes"},

	// The deletion of a node's data: the consent, the proof of the new data, and the files.
	"internal/bootstrap/node": {"blamesData", "verification.observe", "monitor.verifyData"},
	"internal/bootstrap/resync": {
		"setAside", "replacement.revertible", "replacement.optional", "replacement.lost", "Volume.clear", "Volume.download", "Volume.MakeRoom", "Volume.ranOutOfSpace",
		"Volume.carryOut", "Volume.Accept", "Volume.Discard", "Volume.removePrevious", "Volume.removeData", "Volume.chainData", "Volume.protected",
	},
	"steps/internal/operations/resync": {"jobReplacer.refuseDiscard", "resyncer.request"},

	// A write that needs a majority of the member clusters.
	"internal/kube":          {"Majority"},
	"internal/state/lock":    {"Held.majority", "Lock.requireQuorum", "Lock.take", "requirements.coversOlderLists"},
	"internal/state/network": {"Store.checkMajority", "Store.conclude", "record.durable", "record.unshared"},
}

const everyFunction = "*"
