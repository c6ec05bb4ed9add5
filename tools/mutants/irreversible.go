package main

// irreversible lists, by package, the functions that permit something irreversible. The unit tests of
// the function's own package must notice each of its mutants, unless reasons.go explains why they cannot.
var irreversible = map[string][]string{
	// The stop of a pod.
	"internal/chain/quorum":      {everyFunction},
	"internal/plan/rollout":      {everyFunction},
	"internal/step/precondition": {everyFunction},

	// A transaction: who gets one, when it is sent, and when it is sent again.
	"internal/chain": {"pendingTx.poll", "pendingTx.checksHaveExpired", "pendingTx.broadcast"},
	"internal/plan": {
		"JoiningValidators", "LeavingValidators", "RemainingPowers", "EnteringOrLeavingValidators", "JoinTransaction", "CheckDelegationsProtected", "CheckResend",
	},
	"steps/internal/staking": {
		"NextBatch", "chooseWithConfirmedPower", "allNodesResponded", "sendOne", "Sender.Transact", "awaitAll", "queryOutcome", "showsEffect",
		"thisRunRepeatsTx", "Sender.checkRebroadcast", "Sender.requireUnchangedKey",
	},
	"steps/stake":                      {"stakingQueue.pickBatch", "stakingQueue.eligibleJoiners", "describeUnfinishedChanges"},
	"steps/unstake":                    {"pickBatch"},
	"steps/internal/operations/rotate": {"rotation.sendOrAbandon", "rotation.chainHasNewKey", "rotation.runsNewKey"},
	"steps/internal/operations/unjail": {"pickIfJailed"},
	"steps/internal/operations/upgrade": {
		"needsVote", "proposalVote.findVoters", "proposalVote.findProposal", "proposalVote.proposeAndVote", "proposalVote.lacksVotes",
	},

	// The deletion of a node's data: the consent, the proof of the new data, and the files.
	"internal/wrapper/node": {"mayBeCausedByData", "verification.checkProgress", "monitor.verifyData"},
	"internal/wrapper/resync": {
		"replacementKeepingData", "replacement.canRollBack", "replacement.isOptionalSync", "replacement.deletedPreviousData",
		"Volume.clearForStateSync", "Volume.downloadArchive", "Volume.DeletePreviousDataIfFull", "Volume.ranOutOfSpace", "Volume.runRequest",
		"Volume.AcceptNewData", "Volume.DeletePreviousData", "Volume.removePreviousData", "Volume.removeData", "Volume.listChainData", "Volume.protectedEntries",
	},
	"steps/internal/operations/resync": {"jobReplacer.checkSafeToDiscard", "resyncer.buildRequest"},

	// A write that needs a majority of the member clusters.
	"internal/kube":          {"Majority"},
	"internal/state/network": {"Store.checkMajority", "Store.evaluateWriteResults", "mergedNetwork.isDurable", "mergedNetwork.hasUnreplicatedEdits"},

	// The lock: its majority, its token, who may take it over, and how long its holder trusts it.
	"internal/state/lock": {
		"Hold.requireMajority", "Lock.requireQuorum", "Lock.acquireWithToken", "requirements.coversPreviousLists",
		"Lock.nextToken", "Lock.evaluateClaim", "Lock.trustPeriod", "Hold.Check", "isHeldBy",
	},
}

const everyFunction = "*"
