# Chain profiles for kubectl rollcall new devnet --chain NAME.
#
# The values were read from source code, not tested. Each comes from a file listed under `sources` (owner/repo: path), at
# commit `at` of the chain's repository, or from cosmos/chain-registry (NAME/chain.json at 627bbab, August 2026): chain ID,
# binary, prefix, denominations, coin type, key algorithm and gas price. Values that were not found are omitted.
#
# name           the chain's name in the registry
# chainID        ID of the live network; a devnet uses NAME-devnet-1, or devnetChainID
# binary, image  the chain binary, and the image that the chain publishes
# options        copied unchanged to spec.chain.options of the ValidatorNetwork
# keyAlgorithm   key type of the chain's usual wallets; alsoAccepts: another key type that may sign transactions
# timeoutCommit  the binary's default pause between blocks; a devnet sets its own
# init           the subcommand that writes default files, if it is not `BINARY init`
# start          additional arguments of `BINARY start`; {blockTime} is a devnet's block time, and a join omits an argument that has it
# genesis        merged into app_state of a devnet; {account} is the first validator's account
# fund           additional denominations that every account receives
# genesisFee     fee of each validator's genesis transaction
# devnet         likely: the chain's own local network, or another tool's, starts from the defaults and these values
#                open: the chain's own scripts configure more; it is unknown whether the chain starts without that
# module         the Go module of the binary, so that a test can build and run it

defaults: # for every chain that does not override them
  init: [init]
  keyAlgorithm: secp256k1
  timeoutCommit: 5s # CometBFT's default
  # The SDK's defaults. Some chains use a fork whose power reduction was not checked; `profile check` verifies it on a live node.
  options: {coinType: "118", powerReduction: "1000000"}

chains:
  - name: pocket # Pocket Shannon, which uses the Cosmos SDK; this profile sets all fields as an example
    chainID: pocket # LocalNet uses the same ID, so the ID does not distinguish the two networks
    binary: pocketd
    image: ghcr.io/pokt-network/pocketd
    init: [init]
    keyAlgorithm: secp256k1
    timeoutCommit: 60s # 5m on the beta test network
    options: {bech32Prefix: pokt, denom: upokt, coinType: "118", powerReduction: "1000000", gasPrice: 0.002upokt}
    module: {path: github.com/pokt-network/poktroll, version: v0.1.27, package: cmd/pocketd, cgo: false}
    devnet: likely
    notes:
      - app.toml defaults to minimum-gas-prices 1upokt, 500 times the registry's price; a devnet sets 0upokt
      - LocalNet's config.yml has max_validators 1; a devnet keeps the SDK's default of 100
      - the image runs as user 1025; newer versions replace CometBFT with a fork (go.mod)
    at: ab401edc7
    sources:
      - "pokt-network/poktroll: cmd/pocketd/cmd/config.go, cmd/pocketd/cmd/commands.go, app/pocket/networks.go"
      - "pokt-network/poktroll: config.yml, go.mod, Dockerfile.release, .github/workflows/main-build.yml"

  - name: cosmoshub
    chainID: cosmoshub-4
    binary: gaiad
    image: ghcr.io/cosmos/gaia
    options: {bech32Prefix: cosmos, denom: uatom, gasPrice: 0.025uatom}
    genesis: {feemarket: {params: {min_base_gas_price: "0.005"}, state: {base_gas_price: "0.005"}}}
    module: {path: github.com/cosmos/gaia/v25, version: v25.1.1, package: cmd/gaiad, cgo: true}
    devnet: likely
    notes: [the chain has a fee market (x/feemarket), the image runs as user 1025, the module needs libwasmvm]
    at: c3c08fede
    sources:
      - "cosmos/gaia: cmd/gaiad/cmd/root.go, tests/interchain/chainsuite/config.go, app/modules.go, Dockerfile"
      - "voluzi/cosmopilot: docs/docs/getting-started/chain-compatibility.md (new network, v25.2.0)"

  - name: osmosis
    chainID: osmosis-1
    binary: osmosisd
    image: osmolabs/osmosis
    timeoutCommit: 400ms
    options: {bech32Prefix: osmo, denom: uosmo, gasPrice: 0.1uosmo} # the application's minimum is 0.03
    start: [--reject-config-defaults]
    devnet: likely
    notes:
      - without --reject-config-defaults, `start` overwrites the consensus timeouts in config.toml
      - "`init` without a chain ID, or with osmosis-1, downloads the live genesis"
      - genesis commands are top-level commands; `init` has no --default-denom
    at: 9829d39c1
    sources:
      - "osmosis-labs/osmosis: cmd/osmosisd/cmd/root.go, cmd/osmosisd/cmd/init.go, x/txfees/types/constants.go"
      - "osmosis-labs/osmosis: tests/localosmosis/scripts/setup.sh"
      - "voluzi/cosmopilot: docs/docs/getting-started/chain-compatibility.md (new network, v31.0.0)"

  - name: celestia
    chainID: celestia
    binary: celestia-appd
    image: ghcr.io/celestiaorg/celestia-app-standalone
    timeoutCommit: 2600ms # two waits, fixed by the application; 5.85 s in v6
    options: {bech32Prefix: celestia, denom: utia, gasPrice: 0.02utia}
    start: [--force-no-bbr, "--delayed-precommit-timeout={blockTime}"]
    genesisFee: 500utia
    module: {path: github.com/celestiaorg/celestia-app/v6, version: v6.4.10, package: cmd/celestia-appd, cgo: false}
    devnet: likely
    notes:
      - the application overrides the consensus timeouts and peer-to-peer rates in config.toml at each start
      - by default, nodes do not index transactions or store their results; config.toml can enable both
      - the image celestia-app does not work, because each command unpacks all earlier binaries into a home that is in memory
      - "`start` refuses a kernel without BBR; the chain uses forks of the SDK and CometBFT"
    at: 74614c2e4
    sources:
      - "celestiaorg/celestia-app: app/default_overrides.go, app/ante/fee.go, pkg/appconsts/app_consts.go, go.mod"
      - "celestiaorg/celestia-app: cmd/celestia-appd/cmd/root.go, cmd/celestia-appd/cmd/bbr.go, scripts/single-node.sh"

  - name: atomone
    chainID: atomone-1
    binary: atomoned
    options: {bech32Prefix: atone, denom: uatone, gasPrice: 0.3uphoton}
    genesis: {dynamicfee: {params: {fee_denom: uphoton}}}
    fund: [uphoton]
    module: {path: github.com/atomone-hub/atomone, version: v1.1.2, package: cmd/atomoned, cgo: false}
    devnet: likely
    notes:
      - x/photon accepts fees only in uphoton, except as listed in its parameters; v1.1.2 does not have that module; for a version without x/dynamicfee, remove that entry from genesis.yaml
      - v1.1.2 is on SDK 0.47 and CometBFT 0.37
      - on the live network every commission is 5 %, so join it with commissionRate and commissionMaxRate 0.05
    at: d6828b70
    sources:
      - "atomone-hub/atomone: Makefile (localnet-start), cmd/atomoned/cmd/root.go, x/photon/ante/ante.go"
      - "atomone-hub/atomone: app/upgrades/v4/upgrades.go, go.mod (at v1.1.2 too)"

  - name: dydx
    chainID: dydx-mainnet-1
    binary: dydxprotocold
    timeoutCommit: 500ms
    options: {bech32Prefix: dydx, denom: adydx, powerReduction: "1000000000000000000", gasPrice: 12500000000adydx}
    start: [--max-daemon-unhealthy-seconds=4294967295]
    devnet: open
    notes:
      - its local networks set about 2,000 lines of genesis values (markets, tiers), and enable vote extensions from block 1
      - daemons inside the node panic when their sources do not respond; the node expects an oracle sidecar on localhost:8080
    at: 84d4664ba
    sources:
      - "dydxprotocol/v4-chain: protocol/lib/constants.go, protocol/app/app.go, protocol/testing/genesis.sh"
      - "dydxprotocol/v4-chain: protocol/cmd/dydxprotocold/cmd/config.go, protocol/docker-compose.yml"
      - "dydxprotocol/v4-chain: protocol/daemons/flags/flags.go"

  - name: noble
    chainID: noble-1
    binary: nobled
    timeoutCommit: 500ms
    options: {bech32Prefix: noble, denom: ustake, gasPrice: 0.1uusdc}
    genesis: {authority: {owner: "{account}"}} # {account} is the first validator's account
    fund: [uusdc]
    devnet: open
    notes: [its local network also sets owners and denominations in three more modules]
    at: eafe3f57
    sources: ["noble-assets/noble: cmd/root.go, cmd/commands.go, local_net/multi-val.sh, local_net/utils.sh"]

  - name: neutron
    chainID: neutron-1
    binary: neutrond
    options: {bech32Prefix: neutron, denom: untrn, gasPrice: 0.0053untrn}
    genesis: {feemarket: {params: {min_base_gas_price: "0.0025"}, state: {base_gas_price: "0.0025"}}}
    devnet: open
    notes:
      - its local network adds a market map, module owners and vote extensions; the node expects an oracle sidecar
      - genesis commands are top-level commands
    at: 06e81b9f
    sources:
      - "neutron-org/neutron: cmd/neutrond/root.go, app/config/config.go, network/init.sh, network/init-neutrond.sh"

  - name: juno
    chainID: juno-1
    binary: junod
    image: ghcr.io/cosmoscontracts/juno
    timeoutCommit: 2s
    options: {bech32Prefix: juno, denom: ujuno, gasPrice: 0.1ujuno}
    devnet: likely
    notes: [x/globalfee can set a minimum fee; app.toml defaults to 0.075ujuno]
    at: a63f2d3a
    sources: ["CosmosContracts/juno: cmd/junod/cmd/root.go, x/globalfee/ante/fee.go, scripts/test_node.sh"]

  - name: akash
    chainID: akashnet-2
    binary: akash
    init: [genesis, init]
    options: {bech32Prefix: akash, denom: uakt, gasPrice: 0.025uakt}
    devnet: likely
    notes: ["genesis commands have nonstandard names: genesis init, add-account, collect"]
    at: 3efe26bf
    sources: ["akash-network/node: cmd/akash/cmd/root.go, cmd/akash/cmd/config.go, _build/single-node.sh, _run/init.sh"]

  - name: persistence
    chainID: core-1
    binary: persistenceCore
    options: {bech32Prefix: persistence, denom: uxprt, gasPrice: 0.025uxprt}
    devnet: likely
    at: c3ec9a3
    sources:
      - "persistenceOne/persistenceCore: app/constants/constants.go, cmd/persistenceCore/cmd/root.go, scripts/setup.sh"

  - name: bandchain
    chainID: laozi-mainnet
    binary: bandd
    options: {bech32Prefix: band, denom: uband, coinType: "494", gasPrice: 0.003uband}
    devnet: likely
    notes: [the default genesis sets a minimum gas price of 0.0025uband (x/globalfee)]
    at: cb3517b3d
    sources: ["bandprotocol/chain: app/const.go, app/config.go, app/genesis.go, scripts/generate_genesis.sh"]

  - name: kava
    chainID: kava_2222-10
    binary: kava
    options: {bech32Prefix: kava, denom: ukava, coinType: "459", gasPrice: 0.1ukava}
    genesis: {evm: {params: {evm_denom: akava}}, feemarket: {params: {no_base_fee: true}}}
    devnetChainID: kavalocalnet_8888-1
    devnet: open
    notes: [an EVM chain whose validators have Cosmos keys; its script also sets six EVM fork heights to null]
    at: 917cc322e
    sources: ["Kava-Labs/kava: app/config.go, app/app.go, cmd/kava/cmd/root.go, contrib/devnet/init-new-chain.sh"]

  - name: nibiru
    chainID: cataclysm-1
    binary: nibid
    image: ghcr.io/nibiruchain/nibiru
    timeoutCommit: 1s
    options: {bech32Prefix: nibi, denom: unibi, gasPrice: 0.05unibi}
    devnet: likely
    notes: ["an account that gets its first coins after genesis is an EthAccount, which the adapter reads like any other"]
    at: d6206f055
    sources:
      - "NibiruChain/nibiru: app/app.go, app/prefix.go, app/appconst/consensus_config.go, cmd/nibid/localnet.sh"
      - "voluzi/cosmopilot: docs/docs/getting-started/chain-compatibility.md (new network, v2.9.0)"

  - name: allora
    chainID: allora-mainnet-1
    binary: allorad
    image: alloranetwork/allora-chain
    timeoutCommit: 3s
    options: {bech32Prefix: allo, denom: uallo, powerReduction: "1000000000000000000", gasPrice: 1000000000uallo}
    devnet: likely
    at: c8a40c35 # v0.6.0; images of v0.14 exist
    sources:
      - "allora-network/allora-chain: app/app.go, app/params/config.go, cmd/allorad/cmd/root.go"
      - "allora-network/allora-chain: test/generate_genesis.sh"
      - "voluzi/cosmopilot: docs/docs/getting-started/chain-compatibility.md (new network, v0.14.0)"

  - name: archway
    chainID: archway-1
    binary: archwayd
    image: archwaynetwork/archwayd
    options: {bech32Prefix: archway, denom: aarch, powerReduction: "1000000000000000000", gasPrice: 225400000000aarch}
    genesisFee: 950000000000000000000aarch
    devnet: likely
    notes: ["x/rewards sets a minimum fee, which also applies to genesis transactions"]
    at: bdeda310
    sources:
      - "archway-network/archway: types/precision.go, app/app.go, x/rewards/ante/min_cons_fee.go, scripts/localnet.sh"

  - name: cryptoorgchain # Cronos POS
    chainID: crypto-org-chain-mainnet-1
    binary: chain-maind
    timeoutCommit: 3s
    options:
      bech32Prefix: cro
      validatorPrefix: crocncl
      consensusPrefix: crocnclcons
      denom: basecro
      coinType: "394"
      gasPrice: 0.03basecro
    devnet: likely
    notes: ["add-genesis-account is a top-level command, and gentx is a subcommand of genesis"]
    at: 1ac014c6
    sources: ["crypto-org-chain/chain-main: config/prefix_mainnet.go, cmd/chain-maind/app/app.go, start-local-node.sh"]

  - name: irisnet
    chainID: irishub-1
    binary: iris
    options: {bech32Prefix: iaa, validatorPrefix: iva, consensusPrefix: ica, denom: uiris, gasPrice: 0.3uiris}
    devnet: likely
    at: e89280436
    sources: ["irisnet/irishub: types/address.go, types/runtime.go, cmd/iris/cmd/root.go, network/init.sh"]

  - name: xpla
    chainID: dimension_37-1
    binary: xplad
    keyAlgorithm: ethsecp256k1
    alsoAccepts: secp256k1
    options:
      bech32Prefix: xpla
      denom: axpla
      coinType: "60"
      operatorKey: secp256k1
      powerReduction: "1000000000000000000"
      gasPrice: 280000000000axpla
    genesis:
      evm: {params: {evm_denom: axpla}}
      feemarket: {params: {min_gas_price: "280000000000", base_fee: "280000000000"}}
      bank:
        denom_metadata:
          - base: axpla
            display: xpla
            name: XPLA
            symbol: XPLA
            denom_units: [{denom: axpla, exponent: 0}, {denom: xpla, exponent: 18}]
    genesisFee: 56000000000000000axpla # 200,000 gas at that price
    devnet: likely
    notes: ["a devnet starts with Cosmos keys; for live operators with Ethereum keys, set the option operatorKey to ethsecp256k1"]
    at: "99e0252"
    sources: ["xpladev/xpla: app/app.go, types/address.go, types/cointype.go, ante/sigverify.go, local_node.sh"]

  - name: mantrachain
    chainID: mantra-1
    binary: mantrachaind
    keyAlgorithm: ethsecp256k1
    alsoAccepts: secp256k1
    timeoutCommit: 2s
    options:
      bech32Prefix: mantra
      denom: amantra
      coinType: "60"
      operatorKey: secp256k1
      powerReduction: "1000000000000000000"
      gasPrice: 80000000000amantra
    devnet: likely
    notes: ["a devnet starts with Cosmos keys; for live operators with Ethereum keys, set the option operatorKey to ethsecp256k1"]
    at: d7cd4d26
    sources:
      - "MANTRA-Chain/mantrachain: app/app.go, app/evmosante.go, cmd/mantrachaind/main.go, Makefile"
      - "MANTRA-Chain/mantrachain: cmd/mantrachaind/cmd/config.go"
      - "cosmos/evm: ante/sigverify.go (at v0.6.0)"

  - name: wasmd # no live network: CosmWasm's reference chain, for tests
    binary: wasmd
    options: {bech32Prefix: wasm, denom: stake, gasPrice: 0stake}
    module: {path: github.com/CosmWasm/wasmd, version: v0.61.14, package: cmd/wasmd, cgo: true}
    devnet: likely
    notes: [the module needs libwasmvm; v0.70.3 is on SDK 0.54 and CometBFT 0.39]
    at: bf32628e
    sources: ["CosmWasm/wasmd: cmd/wasmd/commands.go, go.mod"]

  - name: demo-chain # the chain that `make demo` runs
    binary: demo-chain
    start: [--log_format=json, --log_no_color]
    options: {bech32Prefix: cosmos, denom: stake}
    devnet: likely
    notes: [images/demo-chain builds it; no image is published]
    sources: ["rollcall-dev/rollcall: images/demo-chain"]

refused: # known but unsupported chains; the error gives this reason instead of "unknown chain"
  - name: cronos
    why: its accounts are EthAccounts, which `new devnet` cannot create yet
    source: "crypto-org-chain/cronos: app/app.go"
  - name: injective
    why: its accounts are EthAccounts, which `new devnet` cannot create yet
    source: "cosmos/chain-registry: injective/chain.json"
  - name: babylon
    why: its x/staking module does not accept messages directly
    source: "babylonlabs-io/babylon: app/app.go"
  - name: stride
    why: its latest version uses proof of authority, so nothing is staked
    source: "Stride-Labs/stride: app/app.go, go.mod"
