package cosmos

// This file names the protobuf field numbers that the adapter encodes and decodes. The adapter does not
// use generated types, because it must work with many versions and forks of the Cosmos SDK.
// The comment above each group of constants names the protobuf messages to which those fields belong.

// Common types.
const (
	// google.protobuf.Any
	fieldAnyTypeURL = 1
	fieldAnyValue   = 2

	// google.protobuf.Timestamp, google.protobuf.Duration
	fieldSeconds = 1
	fieldNanos   = 2

	// cosmos.base.v1beta1.Coin, cosmos.base.v1beta1.DecCoin
	fieldCoinDenom  = 1
	fieldCoinAmount = 2

	// cosmos.base.query.v1beta1.PageRequest
	fieldPageKey     = 1
	fieldPageLimit   = 3
	fieldPageReverse = 5

	// cosmos.base.query.v1beta1.PageResponse
	fieldPageNextKey = 1

	// cosmos.crypto.ed25519.PubKey, cosmos.crypto.secp256k1.PubKey
	fieldPubKeyKey = 1

	// cosmos.crypto.multisig.LegacyAminoPubKey
	fieldMultisigThreshold  = 1
	fieldMultisigPublicKeys = 2

	// cosmos.crypto.multisig.v1beta1.CompactBitArray
	fieldBitArrayExtraBits = 1
	fieldBitArrayElems     = 2
)

// fieldQueryResult is the field in which most query responses carry their result. Examples are the
// validator of QueryValidatorResponse and the params of QueryParamsResponse.
const fieldQueryResult = 1

// Transactions.
const (
	// cosmos.tx.v1beta1.TxRaw
	fieldTxRawBody       = 1
	fieldTxRawAuthInfo   = 2
	fieldTxRawSignatures = 3

	// cosmos.tx.v1beta1.SignDoc
	fieldSignDocBody          = 1
	fieldSignDocAuthInfo      = 2
	fieldSignDocChainID       = 3
	fieldSignDocAccountNumber = 4

	// cosmos.tx.v1beta1.TxBody
	fieldBodyMessages      = 1
	fieldBodyMemo          = 2
	fieldBodyTimeoutHeight = 3

	// cosmos.tx.v1beta1.AuthInfo
	fieldAuthInfoSignerInfos = 1
	fieldAuthInfoFee         = 2

	// cosmos.tx.v1beta1.Fee
	fieldFeeAmount   = 1
	fieldFeeGasLimit = 2

	// cosmos.tx.v1beta1.SignerInfo
	fieldSignerPublicKey = 1
	fieldSignerModeInfo  = 2
	fieldSignerSequence  = 3

	// cosmos.tx.v1beta1.ModeInfo
	fieldModeInfoSingle = 1
	fieldModeInfoMulti  = 2

	// cosmos.tx.v1beta1.ModeInfo.Single
	fieldSingleMode = 1

	// cosmos.tx.v1beta1.ModeInfo.Multi
	fieldMultiBitArray  = 1
	fieldMultiModeInfos = 2
)

// x/auth and x/bank.
const (
	// cosmos.auth.v1beta1.QueryAccountRequest, cosmos.auth.v1beta1.QueryAccountInfoRequest
	fieldAccountRequestAddress = 1

	// cosmos.auth.v1beta1.BaseAccount
	fieldAccountAddress  = 1
	fieldAccountPubKey   = 2
	fieldAccountNumber   = 3
	fieldAccountSequence = 4

	// cosmos.auth.v1beta1.ModuleAccount, cosmos.vesting.v1beta1.BaseVestingAccount, and other account types
	fieldEmbeddedAccount = 1

	// cosmos.bank.v1beta1.QueryBalanceRequest
	fieldBalanceRequestAddress = 1
	fieldBalanceRequestDenom   = 2

	// cosmos.bank.v1beta1.MsgSend
	fieldSendFrom   = 1
	fieldSendTo     = 2
	fieldSendAmount = 3
)

// x/staking.
const (
	// cosmos.staking.v1beta1.MsgCreateValidator
	fieldCreateDescription       = 1
	fieldCreateCommission        = 2
	fieldCreateMinSelfDelegation = 3
	fieldCreateDelegator         = 4
	fieldCreateValidator         = 5
	fieldCreatePubKey            = 6
	fieldCreateValue             = 7

	// cosmos.staking.v1beta1.Description
	fieldDescriptionMoniker         = 1
	fieldDescriptionIdentity        = 2
	fieldDescriptionWebsite         = 3
	fieldDescriptionSecurityContact = 4
	fieldDescriptionDetails         = 5

	// cosmos.staking.v1beta1.Commission
	fieldCommissionRates = 1

	// cosmos.staking.v1beta1.CommissionRates
	fieldRatesRate          = 1
	fieldRatesMaxRate       = 2
	fieldRatesMaxChangeRate = 3

	// cosmos.staking.v1beta1.MsgDelegate, cosmos.staking.v1beta1.MsgUndelegate
	fieldDelegateDelegator = 1
	fieldDelegateValidator = 2
	fieldDelegateAmount    = 3

	// cosmos.staking.v1beta1.MsgBeginRedelegate
	fieldRedelegateSource = 2

	// cosmos.staking.v1beta1.MsgRotateConsPubKey
	fieldRotateValidator = 1
	fieldRotateNewPubKey = 2

	// cosmos.staking.v1beta1.Validator
	fieldValidatorOperator          = 1
	fieldValidatorConsensusPubKey   = 2
	fieldValidatorJailed            = 3
	fieldValidatorStatus            = 4
	fieldValidatorTokens            = 5
	fieldValidatorDescription       = 7
	fieldValidatorUnbondingHeight   = 8
	fieldValidatorCommission        = 10
	fieldValidatorMinSelfDelegation = 11

	// cosmos.staking.v1beta1.QueryValidatorRequest
	fieldValidatorRequestAddress = 1

	// cosmos.staking.v1beta1.QueryValidatorsRequest, cosmos.staking.v1beta1.QueryValidatorsResponse
	fieldValidatorsPagination = 2

	// cosmos.staking.v1beta1.QueryDelegationRequest, cosmos.staking.v1beta1.QueryUnbondingDelegationRequest
	fieldDelegationRequestDelegator = 1
	fieldDelegationRequestValidator = 2

	// cosmos.staking.v1beta1.DelegationResponse
	fieldDelegationBalance = 2

	// cosmos.staking.v1beta1.UnbondingDelegation
	fieldUnbondingEntries = 3

	// cosmos.staking.v1beta1.UnbondingDelegationEntry
	fieldEntryCreationHeight = 1
	fieldEntryCompletionTime = 2
	fieldEntryBalance        = 4

	// cosmos.staking.v1beta1.Params
	fieldStakingUnbondingTime     = 1
	fieldStakingMaxValidators     = 2
	fieldStakingMaxEntries        = 3
	fieldStakingBondDenom         = 5
	fieldStakingMinCommissionRate = 6
)

// x/slashing.
const (
	// cosmos.slashing.v1beta1.MsgUnjail
	fieldUnjailValidator = 1

	// cosmos.slashing.v1beta1.QuerySigningInfoRequest
	fieldSigningRequestAddress = 1

	// cosmos.slashing.v1beta1.QuerySigningInfosRequest
	fieldSigningInfosPagination = 1

	// cosmos.slashing.v1beta1.ValidatorSigningInfo
	fieldSigningAddress      = 1
	fieldSigningJailedUntil  = 4
	fieldSigningTombstoned   = 5
	fieldSigningMissedBlocks = 6

	// cosmos.slashing.v1beta1.Params
	fieldSlashingWindow    = 1
	fieldSlashingMinSigned = 2
)

// x/gov.
const (
	// cosmos.gov.v1.MsgSubmitProposal
	fieldSubmitMessages = 1
	fieldSubmitDeposit  = 2
	fieldSubmitProposer = 3
	fieldSubmitMetadata = 4
	fieldSubmitTitle    = 5
	fieldSubmitSummary  = 6

	// cosmos.gov.v1.MsgExecLegacyContent
	fieldLegacyContent = 1

	// cosmos.gov.v1.MsgVote; QueryVoteRequest has the first two fields
	fieldVoteProposalID = 1
	fieldVoteVoter      = 2
	fieldVoteOption     = 3

	// cosmos.gov.v1.Proposal
	fieldProposalID           = 1
	fieldProposalMessages     = 2
	fieldProposalStatus       = 3
	fieldProposalVotingEnd    = 9
	fieldProposalMetadata     = 10
	fieldProposalProposer     = 13
	fieldProposalFailedReason = 15

	// cosmos.gov.v1.QueryProposalRequest
	fieldProposalRequestID = 1

	// cosmos.gov.v1.QueryProposalsRequest
	fieldProposalsStatus     = 1
	fieldProposalsPagination = 4

	// cosmos.gov.v1.QueryParamsRequest
	fieldGovParamsType = 1

	// cosmos.gov.v1.QueryParamsResponse
	fieldGovParams = 4

	// cosmos.gov.v1.Params
	fieldGovMinDeposit    = 1
	fieldGovVotingPeriod  = 3
	fieldGovQuorum        = 4
	fieldGovThreshold     = 5
	fieldGovVetoThreshold = 6
)

// x/upgrade, and the modules that decide who may schedule an upgrade.
const (
	// cosmos.upgrade.v1beta1.Plan
	fieldPlanName   = 1
	fieldPlanHeight = 3

	// cosmos.upgrade.v1beta1.MsgSoftwareUpgrade
	fieldUpgradeAuthority = 1
	fieldUpgradePlan      = 2

	// cosmos.upgrade.v1beta1.SoftwareUpgradeProposal
	fieldUpgradeProposalPlan = 3

	// ibc.core.client.v1.MsgIBCSoftwareUpgrade
	fieldIBCUpgradePlan = 1

	// cosmos.upgrade.v1beta1.QueryAppliedPlanRequest
	fieldAppliedRequestName = 1

	// tendermint.types.ConsensusParams
	fieldConsensusAuthorityParams = 6

	// tendermint.types.AuthorityParams
	fieldAuthorityParamsAuthority = 1
)

// Services of a node.
const (
	// cosmos.base.node.v1beta1.ConfigResponse
	fieldConfigMinGasPrice = 1
	fieldConfigHaltHeight  = 4

	// cosmos.base.tendermint.v1beta1.GetNodeInfoResponse
	fieldNodeInfoApplication = 2

	// cosmos.base.tendermint.v1beta1.VersionInfo
	fieldVersionAppName = 2
	fieldVersionVersion = 3

	// cosmos.base.reflection.v1beta1.ListImplementationsRequest
	fieldImplementationsInterface = 1
)

// Modules outside the Cosmos SDK.
const (
	// interchain_security.ccv.provider.v1.Params
	fieldProviderMaxValidators = 12

	// cosmos.evm.vm.v1.Params
	fieldEVMDenom = 1

	// cosmos.evm.feemarket.v1.Params
	fieldEVMMinGasPrice = 7

	// celestia.signal.v1.Upgrade
	fieldSignalAppVersion = 1
	fieldSignalHeight     = 2
)
