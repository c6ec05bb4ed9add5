# Unit tests for "promtool test rules". The scenario alert-rules runs them.
rule_files: [../../../manifests/components/monitoring/alerts.yaml]
evaluation_interval: 30s
tests:
  - name: a silent validator raises alerts before it is jailed
    interval: 1m
    input_series:
      - &leader {series: 'rollcall_watch_leader{namespace="other"}', values: 1x200}
      - {series: 'rollcall_validator_signing{instance="w",validator="a"}', values: 1 0x80}
      - {series: 'rollcall_validator_missed_blocks{instance="w",validator="a"}', values: 0+10x80}
      - {series: 'rollcall_validator_blocks_until_jail{instance="w",validator="a"}', values: 900-10x80}
      - {series: 'rollcall_validator_signing{instance="w",validator="b"}', values: 1x80}
      - {series: 'rollcall_validator_missed_blocks{instance="w",validator="b"}', values: 0x80}
      - {series: 'rollcall_validator_blocks_until_jail{instance="w",validator="b"}', values: 100x80}
      - {series: 'rollcall_chain_block_interval_seconds{instance="w"}', values: 6x80}
      - {series: 'rollcall_chain_halted{instance="w"}', values: 0x80}
    promql_expr_test:
      - {eval_time: 2m, expr: &firing 'count by (alertname, validator) (ALERTS{alertstate="firing"})', exp_samples: []}
      - eval_time: 4m
        expr: *firing
        exp_samples:
          - &silent {labels: '{alertname="RollcallValidatorNotSigning",validator="a"}', value: 1}
      - eval_time: 55m
        expr: *firing
        exp_samples:
          - *silent
          - {labels: '{alertname="RollcallValidatorMissesBlocks",validator="a"}', value: 1}
    alert_rule_test:
      - eval_time: 63m
        alertname: RollcallValidatorNearJail
        exp_alerts:
          - exp_labels: {severity: critical, instance: w, validator: a}
            exp_annotations:
              summary: Validator a is jailed if it misses 270 more blocks.
              runbook: kubectl rollcall status; docs/runbooks/jailed-validator.md

  - name: a halt is not blamed on the validators
    interval: 1m
    input_series:
      - *leader
      - {series: 'rollcall_validator_signing{instance="w",validator="a"}', values: 0x10}
      - {series: 'rollcall_validator_blocks_until_jail{instance="w",validator="a"}', values: 50x10}
      - {series: 'rollcall_chain_block_interval_seconds{instance="w"}', values: 6x10}
      - {series: 'rollcall_chain_last_block_age_seconds{instance="w"}', values: 100+60x10}
      - {series: 'rollcall_chain_idle{instance="w"}', values: 0x10}
      - {series: 'rollcall_chain_halted{instance="w"}', values: 1x10}
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted"}', value: 1}
          - {labels: '{alertname="RollcallLastBlockOld"}', value: 1}

  - name: an old block is normal on an idle chain and on a slow chain
    interval: 1m
    input_series:
      - *leader
      - {series: 'rollcall_chain_last_block_age_seconds{instance="idle"}', values: 9000x10}
      - {series: 'rollcall_chain_block_interval_seconds{instance="idle"}', values: 1x10}
      - {series: 'rollcall_chain_idle{instance="idle"}', values: 1x10}
      - {series: 'rollcall_chain_last_block_age_seconds{instance="slow"}', values: 1700x10}
      - {series: 'rollcall_chain_block_interval_seconds{instance="slow"}', values: 900x10}
      - {series: 'rollcall_chain_idle{instance="slow"}', values: 0x10}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: []}

  - name: a stuck node, a lagging node, a lost witness and an upgrade without an image
    interval: 1m
    input_series:
      - *leader
      - {series: 'rollcall_validator_lag_blocks{instance="w",validator="a"}', values: 20+10x20}
      - {series: 'rollcall_validator_node_stuck{instance="w",validator="a"}', values: 1x20}
      - {series: 'rollcall_validator_lag_blocks{instance="w",validator="b"}', values: 15x20}
      - {series: 'rollcall_validator_node_stuck{instance="w",validator="b"}', values: 0x20}
      - {series: 'rollcall_witness_up{instance="w",witness="1"}', values: 1x20}
      - {series: 'rollcall_witness_up{instance="w",witness="2"}', values: 0x20}
      - {series: 'rollcall_upgrade_unprepared{instance="w"}', values: 1x20}
    promql_expr_test:
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="RollcallNodeStuck",validator="a"}', value: 1}
          - {labels: '{alertname="RollcallNodeLagging",validator="b"}', value: 1}
          - {labels: '{alertname="RollcallWitnessDown"}', value: 1}
          - {labels: '{alertname="RollcallUpgradeUnprepared"}', value: 1}
  - name: a watcher is gone, or has only a standby replica
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="gone",instance="a"}', values: 1x5 stale}
      - {series: 'rollcall_watch_leader{namespace="standby",instance="b"}', values: 1x5 0x200}
      - {series: 'rollcall_watch_leader{namespace="restarted",instance="c"}', values: 1x5 stale}
      - {series: 'rollcall_watch_leader{namespace="restarted",instance="d"}', values: _x8 1x200}
    promql_expr_test:
      - {eval_time: 15m, expr: &gone 'count by (namespace) (ALERTS{alertname="RollcallWatcherGone",alertstate="firing"})', exp_samples: []}
      - eval_time: 17m
        expr: *gone
        exp_samples: [{labels: '{namespace="gone"}', value: 1}, {labels: '{namespace="standby"}', value: 1}]
  - name: all series end
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="gone"}', values: 1x5 stale}
    promql_expr_test:
      - {eval_time: 3h, expr: *gone, exp_samples: [{labels: '{namespace="gone"}', value: 1}]}
  - name: no watcher has ever started
    interval: 1m
    promql_expr_test:
      - {eval_time: 11m, expr: *gone, exp_samples: [{labels: '{}', value: 1}]}
  - name: an installation has kube-state-metrics and no watcher
    interval: 1m
    input_series:
      - {series: 'rollcall_network_condition{namespace="a",type="Ready"}', values: 1x20}
    promql_expr_test:
      - {eval_time: 11m, expr: *gone, exp_samples: []}
  - name: a returned key raises an alert at once, from either source
    interval: 1m
    input_series:
      - {series: 'rollcall_key_returned{namespace="a"}', values: 0 1 0}
      - {series: 'rollcall_network_condition{namespace="b",type="KeyReturned"}', values: 0 1 0}
    promql_expr_test:
      - {eval_time: 30s, expr: &returned 'count by (namespace) (ALERTS{alertname="RollcallKeyReturned",alertstate="firing"})', exp_samples: []}
      - {eval_time: 1m, expr: *returned, exp_samples: [{labels: '{namespace="a"}', value: 1}, {labels: '{namespace="b"}', value: 1}]}
      - {eval_time: 2m, expr: *returned, exp_samples: []}
  - name: a volume in a network's namespace is almost full, or will be soon
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="a"}', values: 1x60}
      - {series: 'rollcall_network_condition{namespace="b",type="Ready"}', values: 1x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="a",persistentvolumeclaim="full"}', values: 50x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="a",persistentvolumeclaim="full"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="b",persistentvolumeclaim="growing"}', values: 350-1x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="b",persistentvolumeclaim="growing"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="a",persistentvolumeclaim="steady"}', values: 200x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="a",persistentvolumeclaim="steady"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="a",persistentvolumeclaim="syncing"}', values: 990-5x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="a",persistentvolumeclaim="syncing"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="unrelated",persistentvolumeclaim="database"}', values: 50x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="unrelated",persistentvolumeclaim="database"}', values: 1000x60}
    promql_expr_test:
      - {eval_time: 14m, expr: &filling 'count by (persistentvolumeclaim) (ALERTS{alertname="RollcallVolumeFillingUp",alertstate="firing"})', exp_samples: []}
      - eval_time: 1h
        expr: *filling
        exp_samples: [{labels: '{persistentvolumeclaim="full"}', value: 1}, {labels: '{persistentvolumeclaim="growing"}', value: 1}]
  - name: a follower that stays down raises an alert, and a restart does not
    interval: 1m
    input_series:
      - {series: 'rollcall_follower_up{follower="rpc"}', values: 0x15}
      - {series: 'rollcall_follower_up{follower="sentry"}', values: 1x6 0x5 1x3}
    alert_rule_test:
      - {eval_time: 9m, alertname: RollcallFollowerDown, exp_alerts: []}
      - eval_time: 11m
        alertname: RollcallFollowerDown
        exp_alerts:
          - exp_labels: {follower: rpc, severity: warning}
            exp_annotations:
              summary: Follower rpc does not follow the chain.
              runbook: kubectl rollcall status; docs/guides/followers.md
