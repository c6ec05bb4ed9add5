// Package cosmos is the chain adapter for Cosmos SDK chains on
// CometBFT; docs/reference/compatibility.md lists the tested chains. It needs only the nodes' RPC
// port, and signs transactions in the calling process or prepares them for an offline signer.
//
// Guarantees, in addition to those of chain.Adapter:
//   - Every endpoint's chain ID is verified before use. A different chain ID is a fault.Config
//     error.
//   - A transaction can be included only up to its timeout height. The same bytes are resent,
//     through another node if necessary, until they are in a block or that height has passed. No
//     other transaction is signed until then. If the lock is lost, nothing more is sent.
//   - The state is read again before each transaction is signed, so if two processes request the
//     same change, only one applies it.
//   - No transaction is sent that would displace a validator that the caller has not allowed, leave
//     a new stake outside the active set, use a tombstoned key, or remove the last validator.
//   - A transaction that is signed offline has no timeout height. Its bytes are rebuilt from the
//     current state, and only the signatures come from the signed file.
//   - Tokens are staked or unstaked only if that changes the consensus set. The adapter does not stake on a chain whose
//     consensus set does not come from x/staking, or while an earlier stake is pending. It does not
//     undelegate from a validator that other delegators would keep active.
//   - An error tells the user to fund an account only if the chain's wallets derive the same address from the
//     operator's key as the adapter does.
//
// It does not guarantee that nodes agree (one node is queried, and the others are fallbacks), or
// that a staked validator signs blocks.
//
// # Options
//
// The columns are the option's name, its default, and its meaning.
//
//	bech32Prefix             cosmos   Bech32 prefix of account addresses
//	validatorPrefix                   prefix of operator addresses; empty: bech32Prefix + valoper
//	consensusPrefix                   prefix of consensus addresses; empty: bech32Prefix + valcons
//	operatorKey                       secp256k1, or ethsecp256k1 for accounts that wallets show with 0x;
//	                                  empty: secp256k1, unless the chain has Ethereum accounts
//	denom                    stake    bond denomination
//	coinType                 118      SLIP-44 coin type N in a mnemonic's derivation path m/44'/N'/0'/0/I; 60 with ethsecp256k1
//	operatorIndex            0        address index I in that path; {ordinal} derives every validator's key from one mnemonic
//	gasPrice                          gas price, e.g. 0.025stake; empty: the price that the chain's fee market and the node require
//	gasAdjustment            1.5      gas limit as a multiple of the simulated gas, 1 to 10
//	powerReduction           1000000  tokens per unit of voting power
//	commissionRate           0.1      commission rate of a new validator, 0 to 1
//	commissionMaxRate        0.2      maximum commission rate of a new validator
//	commissionMaxChangeRate  0.01     maximum daily change of that commission rate
//	minSelfDelegation        1        minimum self-delegation of a new validator, in tokens
//	txTimeoutBlocks          20       number of blocks in which a transaction can be included, 2 to 10000
//	validatorSet             staking  consensus for a chain whose set does not come from x/staking; no transaction is sent then
//	haltHeightVariable                environment variable that sets halt-height; empty: derived from the name that a node reports
//	haltAfter                1m       a wait fails after this long without a block, but at least ten block times; 1s to 24h
//	createEmptyBlocks        true     set to false if the chain produces blocks only for transactions;
//	                                  needed only if the nodes do not serve consensus_state
package cosmos
