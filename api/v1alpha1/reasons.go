package v1alpha1

// This file lists the reasons of a ValidatorNetwork's conditions. A run is one execution of an operation, such as a
// scale-up. A transition is an unfinished change of one chain node, such as a restart. A repair is a run that Rollcall
// starts by itself to remove drift, which is any difference between the desired and the observed state.

// The reasons of the condition Ready.
const (
	ReasonAllSigning         = "AllSigning"         // all desired validators sign
	ReasonNotAllSigning      = "NotAllSigning"      // at least one desired validator does not sign
	ReasonChainHalted        = "ChainHalted"        // the chain produces no blocks
	ReasonNodeStuck          = "NodeStuck"          // the chain continues, but a validator's node has fallen behind
	ReasonChainUnreachable   = "ChainUnreachable"   // the chain's state cannot be read from any node
	ReasonTransitionPending  = "TransitionPending"  // a transition is unfinished
	ReasonTransactionPending = "TransactionPending" // the outcome of a transaction is not known yet
	ReasonUnverified         = "Unverified"         // it is not known who signs, for example after a failed run
	// ReasonClusterUnknown means that a validator's Kubernetes cluster cannot be read. It is also a reason of Drifted.
	ReasonClusterUnknown = "ClusterUnknown"
	// ReasonKeyReturned means that ConditionKeyReturned is true. It is also the reason of that condition.
	ReasonKeyReturned = "KeyReturned"
)

// ConditionKeyReturned is true while a Secret holds a private consensus key that has moved to a remote signer, another
// cluster or another network. A node that starts with that copy could double-sign.
const ConditionKeyReturned = "KeyReturned"

// The reasons of the conditions Reconciling and Stalled.
const (
	ReasonOperation         = "Operation"         // a run is in progress
	ReasonRetrying          = "Retrying"          // a run has failed with a transient error, and will be retried
	ReasonRolloutPending    = "RolloutPending"    // an automatic rolling restart, a repair or the test of an image is pending
	ReasonRepairStalled     = "RepairStalled"     // a repair was refused, or repeated repairs have not helped
	ReasonRolloutBlocked    = "RolloutBlocked"    // a changed pod template cannot be deployed automatically
	ReasonSucceeded         = "Succeeded"         // the last run has succeeded
	ReasonTransitionStalled = "TransitionStalled" // a transition needs a user's action
)

// The reasons after a failed run, one for each exit code. They appear in the conditions Reconciling and Stalled, and in
// the Event.
const (
	ReasonUnexpected        = "Unexpected"        // an error that fits no other reason
	ReasonBadConfiguration  = "BadConfiguration"  // a setting, an argument or a permission is wrong
	ReasonLockBusy          = "LockBusy"          // another run holds the lock
	ReasonLockLost          = "LockLost"          // the run no longer holds the lock
	ReasonRefused           = "Refused"           // a safety check has refused the change
	ReasonTimedOut          = "TimedOut"          // a wait has timed out
	ReasonChainRefused      = "ChainRefused"      // the chain has rejected a request
	ReasonSignatureRequired = "SignatureRequired" // a user must sign a transaction offline
	ReasonTransient         = "Transient"         // a temporary error; a retry may succeed
)

// The reasons of the condition Drifted, besides ReasonChainHalted, ReasonTransitionPending and
// ReasonTransactionPending.
const (
	// ReasonAsWanted is the reason of Drifted, KeyReturned, Overridden and Stalled when their cause is gone.
	ReasonAsWanted = "AsWanted"

	ReasonWishChanged           = "WishChanged"           // the desired count differs from that of the last operation
	ReasonReplicasChanged       = "ReplicasChanged"       // a user or another tool has scaled the StatefulSet
	ReasonOutOfBounds           = "OutOfBounds"           // the StatefulSet was scaled outside spec.safety, or below the quorum
	ReasonNotStaked             = "NotStaked"             // a desired validator has no stake
	ReasonStakedButGone         = "StakedButGone"         // a validator that is no longer desired still has a stake
	ReasonJailed                = "Jailed"                // a validator is jailed
	ReasonTombstoned            = "Tombstoned"            // a validator is tombstoned
	ReasonOutsideActiveSet      = "OutsideActiveSet"      // a validator is staked, but not in the chain's active set
	ReasonSilent                = "Silent"                // a validator is in the consensus set, but does not sign
	ReasonDiverged              = "Diverged"              // a node's app hash differs from the chain's
	ReasonPodMissing            = "PodMissing"            // a validator has no pod
	ReasonPodStuck              = "PodStuck"              // a validator's pod cannot start without help
	ReasonNodeLost              = "NodeLost"              // the Kubernetes node of a pod is lost
	ReasonForeignValidator      = "ForeignValidator"      // the consensus set has a validator that this network does not manage
	ReasonStateLost             = "StateLost"             // status.roster lacks validators that are in the consensus set
	ReasonRunDied               = "RunDied"               // a run has ended without finishing its operation
	ReasonTemplateWaits         = "TemplateWaits"         // a changed pod template is not deployed yet
	ReasonRestartRefused        = "RestartRefused"        // a node needs a changed pod template, but fails a check for a safe restart
	ReasonFollowerDown          = "FollowerDown"          // a non-validator node does not follow the chain, or its key is in the consensus set
	ReasonMixedRevisions        = "MixedRevisions"        // a recreated pod would get an older StatefulSet revision
	ReasonStrategyOverridden    = "StrategyOverridden"    // a StatefulSet still has the OnDelete strategy that Rollcall set temporarily
	ReasonRolloutUnpaused       = "RolloutUnpaused"       // Kubernetes would deploy a changed template itself
	ReasonClusterChanged        = "ClusterChanged"        // the spec and the status name different clusters for a validator
	ReasonOrderChanged          = "OrderChanged"          // an edit of spec.retired or spec.workload.names contradicts status.members
	ReasonOrderContradictsChain = "OrderContradictsChain" // the order of the validators in the spec does not match those that are staked
	ReasonUpgradePending        = "UpgradePending"        // an upgrade is due soon
	ReasonUpgradeIncomplete     = "UpgradeIncomplete"     // a node lacks an upgrade's binary, or would lose it
	ReasonHaltHeightPending     = "HaltHeightPending"     // the nodes' halt height differs from spec.upgrades
	// ReasonKeyMismatch means that a validator's Secret does not hold the key with which it is staked. It is also a
	// reason of Stalled.
	ReasonKeyMismatch = "KeyMismatch"
)

// ReasonManifestSaysAnother is the reason of Overridden=True: a manifest specifies a count other than the desired
// count.
const ReasonManifestSaysAnother = "ManifestSaysAnother"

// The reasons of the condition UpgradeUnprepared.
const (
	ReasonPrepared          = "Prepared"          // the condition is false: nothing hinders an upgrade
	ReasonNoEntry           = "NoEntry"           // spec.upgrades lacks the name of the chain's upgrade plan
	ReasonNothingToDeploy   = "NothingToDeploy"   // the pods already have the upgrade's image or template
	ReasonPreflightFailed   = "PreflightFailed"   // a check has found a problem that would hinder the replacement of a pod
	ReasonHaltHeightRefused = "HaltHeightRefused" // not every node would stop at the halt height, or the chain has passed it
	ReasonImageFailed       = "ImageFailed"       // the test of an upgrade's image has failed
	ReasonProposalInVoting  = "ProposalInVoting"  // spec.upgrades lacks an upgrade on which the chain is voting
	ReasonCosmovisor        = "Cosmovisor"        // the condition is false: Cosmovisor carries out the upgrade

	ReasonCosmovisorUnconfirmed = "CosmovisorUnconfirmed" // the upgrade has no new image, and it is unclear whether Cosmovisor switches the binary
)

// The values of BondState.
const (
	BondUnstaked   BondState = "Unstaked"   // has no stake
	BondWaiting    BondState = "Waiting"    // staked, but outside the active set
	BondBonded     BondState = "Bonded"     // bonded in the staking module
	BondUnstaking  BondState = "Unstaking"  // has left voluntarily, and its stake is still unbonding
	BondJailed     BondState = "Jailed"     // removed from the consensus set; it can be unjailed
	BondTombstoned BondState = "Tombstoned" // removed from the consensus set permanently
	BondUnknown    BondState = "Unknown"    // the state could not be determined
	BondElsewhere  BondState = "Elsewhere"  // its consensus key has moved to another ValidatorNetwork
)
