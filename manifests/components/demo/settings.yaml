# What goes over the default files of the chain's program. Each node reads it at its start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: chain-settings
  labels:
    app.kubernetes.io/name: demo-chain
    app.kubernetes.io/component: settings
    rollcall.dev/network: demo
data:
  # A block a second, between nodes that are near each other. The default of
  # flush_throttle_timeout alone would cost a quarter of a second each.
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
  # The default cache may grow to hundreds of megabytes; this state is tiny.
  app.toml: |
    minimum-gas-prices = "0stake"
    iavl-cache-size = 20000
    api.enable = true
    api.address = "tcp://0.0.0.0:1317"
    grpc.address = "0.0.0.0:9090"
    grpc-web.enable = false
  # Counts only until the first block. Half of 120 blocks: a pod has a minute to restart.
  genesis.yaml: |
    staking: {params: {unbonding_time: 20s, max_validators: 20}}
    slashing: {params: {signed_blocks_window: "120", downtime_jail_duration: 60s}}
    gov: {params: {voting_period: 10s, expedited_voting_period: 5s}}
