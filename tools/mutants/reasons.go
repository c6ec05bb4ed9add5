package main

// reasons explain the survivors in the functions of irreversible.go.
var reasons = []reason{
	{"internal/chain", "pendingTx.checksHaveExpired", "> becomes >=", `time.Since(tx.checkedAt) > safetyCheckLifetime`,
		"it differs only in the nanosecond of the limit, and then adds a check before the broadcast"},
	{"internal/state/lock", "Hold.Check", "is never true", `fault.HasCode(err, fault.LockLost)`,
		"the default case returns the remembered loss as well, and a context that ends in that instant is an error too"},
	{"internal/state/lock", "Lock.acquireWithToken", "is never true", `len(writeErrs) == 0`,
		"the loop after it finds no error in an empty list, and the function then returns errContended as well"},
	{"steps/internal/staking", "NextBatch", ">= becomes >", `waited >= refusalLimit.MinDuration`,
		"it differs only for a poll in the nanosecond of the limit, and the next poll gives the same refusal"},
}
