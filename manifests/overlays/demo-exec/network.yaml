# The demo chain, managed through its command-line tool. Arguments contain placeholders, and results are
# JSONPath expressions (docs/reference/chains.md).
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: demo
spec:
  chain:
    adapter: exec
    options:
      bech32Prefix: null
      denom: null
      commands: |
        program: demo-chain
        denom: stake
        powerReduction: 1000000
        sequenceTrouble: account sequence mismatch
        alreadySent: "^code 19:|tx already (exists in cache|in mempool)"

        key: {args: [keys, add, operator, --recover, --source, "{{.KeyFile}}", --keyring-backend, test, --home, "{{.Home}}", --no-backup]}
        account: {args: [keys, show, operator, --address, --keyring-backend, test, --home, "{{.Home}}"]}
        operator: {args: [keys, show, operator, --address, --bech, val, --keyring-backend, test, --home, "{{.Home}}"]}

        node:
          args: [status, --node, "{{.Node}}", --home, "{{.Home}}"]
          results:
            chainID: "{.node_info.network}"
            version: "{.node_info.version}"
            nodeID: "{.node_info.id}"
            height: "{.sync_info.latest_block_height}"
            time: "{.sync_info.latest_block_time}"
            appHash: "{.sync_info.latest_app_hash}"
            catchingUp: "{.sync_info.catching_up}"
            address: "{.validator_info.address}"
            power: "{.validator_info.voting_power}"
        set:
          args: [query, comet-validator-set, "{{.Height}}", --node, "{{.Node}}", --home, "{{.Home}}", --output, json]
          results: {pubKeys: "{.validators[*].pub_key.key}", powers: "{.validators[*].voting_power}"}
        # A block contains the commit of the previous block.
        commit:
          args: [query, block, --type=height, "{{.Next}}", --node, "{{.Node}}", --home, "{{.Home}}", --output, json]
          results:
            addresses: "{.last_commit.signatures[*].validator_address}"
            votes: "{.last_commit.signatures[*].block_id_flag}"
            time: "{.header.time}"
        voteForBlock: ^BLOCK_ID_FLAG_COMMIT$
        voteForNil: ^BLOCK_ID_FLAG_NIL$

        record:
          args: [query, staking, validator, "{{.Operator}}", --node, "{{.Node}}", --home, "{{.Home}}", --output, json]
          notFound: validator .* not found|validator does not exist
          results:
            status: "{.validator.status}"
            tokens: "{.validator.tokens}"
            jailed: "{.validator.jailed}"
            pubKey: "{.validator.consensus_pubkey.value}"
        statuses: {BOND_STATUS_BONDED: Bonded, BOND_STATUS_UNBONDING: Waiting, BOND_STATUS_UNBONDED: Waiting}
        statusesWithoutStake: {BOND_STATUS_BONDED: Unstaking, BOND_STATUS_UNBONDING: Unstaking, BOND_STATUS_UNBONDED: Unstaked}

        stake:
          - files:
              validator.json: |
                {"pubkey": {"@type": "/cosmos.crypto.ed25519.PubKey", "key": "{{.PubKey}}"}, "amount": "{{.Amount}}",
                 "moniker": "{{.Moniker}}", "commission-rate": "0.1", "commission-max-rate": "0.2",
                 "commission-max-change-rate": "0.01", "min-self-delegation": "1"}
            args: [tx, staking, create-validator, "{{.Home}}/validator.json", --from, operator, --generate-only,
              --gas, auto, --gas-adjustment, "1.5", --gas-prices, 0stake, --note, "{{.Memo}}", --timeout-height, "{{.TimeoutHeight}}",
              --keyring-backend, test, --home, "{{.Home}}", --chain-id, "{{.ChainID}}", --node, "{{.Node}}"]
            saveAs: unsigned
          - &sign
            args: [tx, sign, "{{.Home}}/unsigned", --from, operator,
              --keyring-backend, test, --home, "{{.Home}}", --chain-id, "{{.ChainID}}", --node, "{{.Node}}"]
            saveAs: signed
        # An unstaked validator still exists on the chain, so it gets a new delegation. It is then unjailed,
        # because the chain jails a validator that withdraws its self-delegation.
        unjailAfterStake: true
        stakeAgain:
          - args: [tx, staking, delegate, "{{.Operator}}", "{{.Amount}}", --from, operator, --generate-only,
              --gas, auto, --gas-adjustment, "1.5", --gas-prices, 0stake, --note, "{{.Memo}}", --timeout-height, "{{.TimeoutHeight}}",
              --keyring-backend, test, --home, "{{.Home}}", --chain-id, "{{.ChainID}}", --node, "{{.Node}}"]
            saveAs: unsigned
          - *sign
        unstake:
          - args: [tx, staking, unbond, "{{.Operator}}", "{{.Amount}}", --from, operator, --generate-only,
              --gas, auto, --gas-adjustment, "1.5", --gas-prices, 0stake, --note, "{{.Memo}}", --timeout-height, "{{.TimeoutHeight}}",
              --keyring-backend, test, --home, "{{.Home}}", --chain-id, "{{.ChainID}}", --node, "{{.Node}}"]
            saveAs: unsigned
          - *sign
        unjail:
          - args: [tx, slashing, unjail, --from, operator, --generate-only,
              --gas, auto, --gas-adjustment, "1.5", --gas-prices, 0stake, --note, "{{.Memo}}", --timeout-height, "{{.TimeoutHeight}}",
              --keyring-backend, test, --home, "{{.Home}}", --chain-id, "{{.ChainID}}", --node, "{{.Node}}"]
            saveAs: unsigned
          - *sign
        encode: {args: [tx, encode, "{{.Home}}/signed", --home, "{{.Home}}"]}
        broadcast:
          args: [tx, broadcast, "{{.Home}}/signed", --node, "{{.Node}}", --home, "{{.Home}}", --output, json]
          results: {code: "{.code}", log: "{.raw_log}"}
        tx:
          args: [query, tx, "{{.Hash}}", --node, "{{.Node}}", --home, "{{.Home}}", --output, json]
          notFound: tx .* not found|RPC error -32603
          results: {height: "{.height}", code: "{.code}", log: "{.raw_log}"}
