# Overrides for the chain binary's default configuration files. Each node reads them at startup.
apiVersion: v1
kind: ConfigMap
metadata:
  name: chain-settings
  labels:
    app.kubernetes.io/name: demo-chain
    app.kubernetes.io/component: settings
    rollcall.dev/network: demo
data:
  # One block per second, for nodes with low latency. The default flush_throttle_timeout alone would add a
  # quarter of a second to each block.
  config.toml: |
    consensus.timeout_commit = "1s"
    consensus.timeout_propose = "1s"
    consensus.timeout_propose_delta = "200ms"
    consensus.timeout_prevote = "200ms"
    consensus.timeout_prevote_delta = "100ms"
    consensus.timeout_precommit = "200ms"
    consensus.timeout_precommit_delta = "100ms"
    consensus.peer_gossip_sleep_duration = "10ms"
    consensus.peer_query_maj23_sleep_duration = "500ms"
    p2p.flush_throttle_timeout = "10ms"
    rpc.pprof_laddr = ""
  # The default cache may grow to hundreds of megabytes; this state is tiny. The volumes of 1Gi hold the blocks of
  # two days, and the states of an hour.
  app.toml: |
    minimum-gas-prices = "0stake"
    iavl-cache-size = 20000
    api.enable = true
    api.address = "tcp://0.0.0.0:1317"
    grpc.address = "0.0.0.0:9090"
    grpc-web.enable = false
    min-retain-blocks = 172800
    pruning = "custom"
    pruning-keep-recent = "3600"
    pruning-interval = "10"
  # A new or far outdated node restores a snapshot of the other nodes if that is faster than a replay. It then lacks
  # the older blocks. With "replay", it executes every block, as long as its peers have them.
  sync-mode: fastest
  # Read once, when the genesis Job stores the genesis. A validator may miss half of 120 blocks, so a pod has a
  # minute to restart.
  genesis.yaml: |
    staking: {params: {unbonding_time: 20s, max_validators: 20}}
    slashing: {params: {signed_blocks_window: "120", downtime_jail_duration: 60s}}
    gov: {params: {voting_period: 10s, expedited_voting_period: 5s}}
