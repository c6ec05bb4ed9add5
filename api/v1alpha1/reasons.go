package v1alpha1

// The reasons of the condition Ready.
const (
	ReasonAllSigning         = "AllSigning"
	ReasonNotAllSigning      = "NotAllSigning"
	ReasonChainHalted        = "ChainHalted"
	ReasonNodeStuck          = "NodeStuck"
	ReasonChainUnreachable   = "ChainUnreachable"
	ReasonTransitionPending  = "TransitionPending"
	ReasonTransactionPending = "TransactionPending"
	ReasonUnverified         = "Unverified"
	// ReasonClusterUnknown is also a reason of Drifted.
	ReasonClusterUnknown = "ClusterUnknown"
	// ReasonKeyReturned is also the reason of KeyReturned=True.
	ReasonKeyReturned = "KeyReturned"
)

// ConditionKeyReturned is true while a Secret holds a private consensus key that belongs to a remote signer,
// another member cluster or another network.
const ConditionKeyReturned = "KeyReturned"

// The reasons of the conditions Reconciling and Stalled.
const (
	ReasonOperation         = "Operation" // a run is in progress
	ReasonRetrying          = "Retrying"
	ReasonRolloutPending    = "RolloutPending"
	ReasonRepairStalled     = "RepairStalled"
	ReasonRolloutBlocked    = "RolloutBlocked"
	ReasonSucceeded         = "Succeeded"
	ReasonTransitionStalled = "TransitionStalled"
)

// The reasons of Reconciling, Stalled and the event after a failed run, one for each exit code.
const (
	ReasonUnexpected        = "Unexpected"
	ReasonBadConfiguration  = "BadConfiguration"
	ReasonLockBusy          = "LockBusy"
	ReasonLockLost          = "LockLost"
	ReasonRefused           = "Refused"
	ReasonTimedOut          = "TimedOut"
	ReasonChainRefused      = "ChainRefused"
	ReasonSignatureRequired = "SignatureRequired"
	ReasonTransient         = "Transient"
)

// The reasons of the condition Drifted, besides ReasonChainHalted, ReasonTransitionPending and
// ReasonTransactionPending.
const (
	// ReasonAsWanted is the reason of Drifted, KeyReturned, Overridden and Stalled when their cause is gone.
	ReasonAsWanted = "AsWanted"

	ReasonWishChanged           = "WishChanged"
	ReasonReplicasChanged       = "ReplicasChanged"
	ReasonOutOfBounds           = "OutOfBounds"
	ReasonNotStaked             = "NotStaked"
	ReasonStakedButGone         = "StakedButGone"
	ReasonJailed                = "Jailed"
	ReasonTombstoned            = "Tombstoned"
	ReasonOutsideActiveSet      = "OutsideActiveSet"
	ReasonSilent                = "Silent"
	ReasonDiverged              = "Diverged"
	ReasonPodMissing            = "PodMissing"
	ReasonPodStuck              = "PodStuck"
	ReasonNodeLost              = "NodeLost"
	ReasonForeignValidator      = "ForeignValidator"
	ReasonStateLost             = "StateLost"
	ReasonRunDied               = "RunDied"
	ReasonTemplateWaits         = "TemplateWaits"
	ReasonRestartRefused        = "RestartRefused"
	ReasonFollowerDown          = "FollowerDown"
	ReasonMixedRevisions        = "MixedRevisions"
	ReasonStrategyOverridden    = "StrategyOverridden"
	ReasonRolloutUnpaused       = "RolloutUnpaused"
	ReasonClusterChanged        = "ClusterChanged"
	ReasonOrderChanged          = "OrderChanged"
	ReasonOrderContradictsChain = "OrderContradictsChain"
	ReasonUpgradePending        = "UpgradePending"
	ReasonUpgradeIncomplete     = "UpgradeIncomplete"
	ReasonHaltHeightPending     = "HaltHeightPending"
	// ReasonKeyMismatch is also a reason of Stalled.
	ReasonKeyMismatch = "KeyMismatch"
)

// ReasonManifestSaysAnother is the reason of Overridden=True.
const ReasonManifestSaysAnother = "ManifestSaysAnother"

// The reasons of the condition UpgradeUnprepared.
const (
	ReasonPrepared          = "Prepared"
	ReasonNoEntry           = "NoEntry"
	ReasonNothingToDeploy   = "NothingToDeploy"
	ReasonPreflightFailed   = "PreflightFailed"
	ReasonHaltHeightRefused = "HaltHeightRefused"
	ReasonImageFailed       = "ImageFailed"
	ReasonProposalInVoting  = "ProposalInVoting"
	ReasonCosmovisor        = "Cosmovisor" // the condition is false

	ReasonCosmovisorUnconfirmed = "CosmovisorUnconfirmed"
)

// The values of BondState.
const (
	BondUnstaked   BondState = "Unstaked"
	BondWaiting    BondState = "Waiting"
	BondBonded     BondState = "Bonded"
	BondUnstaking  BondState = "Unstaking"
	BondJailed     BondState = "Jailed"
	BondTombstoned BondState = "Tombstoned"
	BondUnknown    BondState = "Unknown"
	BondElsewhere  BondState = "Elsewhere"
)
