package v1alpha1

// This file lists the reasons of Rollcall's Kubernetes Events. A run is one execution of an operation, such as a
// scale-up. Reconcile is the automatic repair of drift, which is any difference between the desired and the observed
// state. tools/docgen copies the comments below into the reference.

// Events of the type Normal.
const (
	EventStarted            = "Started"            // A run has acquired the lock.
	EventPlanned            = "Planned"            // A run has recorded its plan.
	EventScaled             = "Scaled"             // A run has started or stopped validators' pods.
	EventStaked             = "Staked"             // A stake transaction is in a block.
	EventUnstaked           = "Unstaked"           // An unstake transaction is in a block.
	EventUnjailed           = "Unjailed"           // An unjail transaction is in a block.
	EventFunded             = "Funded"             // The payment that funds a new validator's operator account is in a block.
	EventTransactionSettled = "TransactionSettled" // The outcome of a transaction that an earlier run sent is now known.
	EventVerified           = "Verified"           // The blocks show that the expected validators sign.
	EventRestarted          = "Restarted"          // A restarted validator signs again.
	EventUpgradeProposed    = "UpgradeProposed"    // An upgrade proposal is in a block.
	EventUpgradeMoved       = "UpgradeMoved"       // The chain has changed the height of a planned upgrade.
	EventUpgraded           = "Upgraded"           // The validators sign above the upgrade height.
	EventKeyReleased        = "KeyReleased"        // The move of a consensus key to a new signer (a handover) has stopped the previous signer.
	EventHandedOver         = "HandedOver"         // The new signer of a moved consensus key is signing blocks.
	EventKeyRotated         = "KeyRotated"         // A validator has a new consensus key.
	EventSwapSigners        = "SwapSigners"        // A key rotation waits until you switch the remote signers.
	EventResynced           = "Resynced"           // A node has synced with new chain data.
	EventRecovered          = "Recovered"          // A halted chain produces blocks again.
	EventRepairing          = "Repairing"          // Reconcile has started a repair.
	EventAsWanted           = "AsWanted"           // The network matches its desired state again.
	EventRestored           = "Restored"           // The network was restored from a backup.
	EventChainForgotten     = "ChainForgotten"     // The records of a previous chain were removed.
	EventSucceeded          = "Succeeded"          // A run has reached its goal.
)

// Events of the type Warning.
const (
	EventDataLost            = "DataLost"            // A restarted node has started without its chain data.
	EventImageChanged        = "ImageChanged"        // A restarted node signs with another digest of the same image tag.
	EventPutBack             = "PutBack"             // A validator was rolled back to its previous revision.
	EventRolledBack          = "RolledBack"          // A failed scale-up has stopped its new pods.
	EventBroughtBack         = "BroughtBack"         // The chain halted during a scale-down, and the stopped pods were started again.
	EventUnscheduled         = "Unscheduled"         // A validator keeps its previous revision, because its new pod could not be scheduled.
	EventReconnecting        = "Reconnecting"        // A validator without peers is restarted.
	EventStuckRound          = "StuckRound"          // A validator that is stuck in a consensus round of a halted chain is restarted again.
	EventRevisionRestored    = "RevisionRestored"    // A pod was rolled back, because it got a template that was edited during another change.
	EventTemplateReverted    = "TemplateReverted"    // An upgrade or a recovery has reverted a pending change of the pod template.
	EventUpgradeUnprepared   = "UpgradeUnprepared"   // Rollcall is not ready for a planned or proposed upgrade, or cannot pull its image.
	EventHaltHeightAbandoned = "HaltHeightAbandoned" // The halt height is removed, because too little time remains to restart every node.
	EventRotationAbandoned   = "RotationAbandoned"   // A key rotation has ended, and the chain still has the previous key.
	EventResyncRefused       = "ResyncRefused"       // Replacing a validator's chain data (a resync) has failed, and the previous data stays.
	EventResyncAbandoned     = "ResyncAbandoned"     // A run ended before its resync stopped the validator.
	EventPreviousDataKept    = "PreviousDataKept"    // The data that a resync has replaced is still on the volume.
	EventRecoveryIncomplete  = "RecoveryIncomplete"  // The chain resumed before a recovery had restarted every validator.
	EventKeyReturned         = "KeyReturned"         // A Secret holds a private key that has moved to a remote signer, another cluster or network.
	EventSourceStopped       = "SourceStopped"       // Reconcile has scaled a StatefulSet to zero, because its Secret holds a key that has moved.
	EventDrifted             = "Drifted"             // Reconcile has found drift.
	EventOverridden          = "Overridden"          // A manifest's count is not in effect, or one of two clusters' conflicting edits was discarded.
	EventChainUnreachable    = "ChainUnreachable"    // No node responds or is synced, or the nodes disagree.
	EventNoController        = "NoController"        // No Argo controller has picked up a repair.
	EventLockExpired         = "LockExpired"         // A run stopped renewing the lock, so reconcile has blocked its further writes.
	EventForceUnlocked       = "ForceUnlocked"       // A user has broken the lock. The event is on the DeploymentLock.
)
