# Unit tests for "promtool test rules", at the rules' real durations. The scenario alert-rules runs them.
#
# Most tests count for how many minutes each alert has fired. One number thus shows a late start, an interruption
# and a late end, and a change of the labels shows as a second alert. "1x5" stands for six values.
rule_files: [../../../manifests/components/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a validator stops at minute 1, is jailed at minute 10, and returns at minute 20
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_chain_block_interval_seconds{namespace="n",instance="a"}', values: 6x99}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v0"}', values: 1 0x18 1x9}
      - {series: 'rollcall_validator_blocks_until_jail{namespace="n",instance="a",validator="v0"}', values: 100-10x9 stale}
      - {series: 'rollcall_validator_jailed{namespace="n",instance="a",validator="v0"}', values: _x10 1x9 stale}
      - {series: 'rollcall_validators{namespace="n",instance="a",state="jailed"}', values: 0x9 1x9 0x9}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v1"}', values: 1x99}
      - {series: 'rollcall_validator_blocks_until_jail{namespace="n",instance="a",validator="v1"}', values: 100x99}
    promql_expr_test:
      - eval_time: 29m
        expr: &minutes 'sum without (alertstate, severity) (count_over_time(ALERTS{alertstate="firing"}[1d]))'
        exp_samples:
          - {labels: '{alertname="RollcallValidatorNearJail",namespace="n",network="net",validator="v0"}', value: 8}
          - {labels: '{alertname="RollcallValidatorNotSigning",namespace="n",network="net",validator="v0"}', value: 17}
          - {labels: '{alertname="RollcallValidatorJailed",namespace="n",network="net"}', value: 10}
    alert_rule_test:
      - eval_time: 9m
        alertname: RollcallValidatorNearJail
        exp_alerts:
          - exp_labels: {severity: critical, namespace: "n", network: net, validator: v0}
            exp_annotations:
              summary: Validator v0 of network n/net will be jailed if it misses 10 more blocks.
              runbook: kubectl rollcall status -n n --network net
              runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md
      - eval_time: 10m
        alertname: RollcallValidatorJailed
        exp_alerts:
          - exp_labels: {severity: critical, namespace: "n", network: net}
            exp_annotations:
              summary: Network n/net has a jailed validator.
              runbook: kubectl rollcall status -n n --network net
              runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

  - name: a long signing window postpones the alerts on the jailing, and a failed query interrupts none
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
      - {series: 'rollcall_chain_block_interval_seconds{namespace="n",instance="a"}', values: 6x99}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v0"}', values: 0x99}
      - {series: 'rollcall_validator_missed_blocks{namespace="n",instance="a",validator="v0"}', values: 0+10x69 stale 710+10x9}
      - {series: 'rollcall_validator_blocks_until_jail{namespace="n",instance="a",validator="v0"}', values: 900-10x69 stale 190-10x9}
    promql_expr_test:
      - eval_time: 75m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallValidatorNotSigning",namespace="n",network="net",validator="v0"}', value: 74}
          - {labels: '{alertname="RollcallValidatorMissesBlocks",namespace="n",network="net",validator="v0"}', value: 25}
          - {labels: '{alertname="RollcallValidatorNearJail",namespace="n",network="net",validator="v0"}', value: 14}

  - name: a halt from minute 5 to 19 continues the alerts on a stopped validator, and blames no other
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x4 1x14 0x9}
      - {series: 'rollcall_chain_block_interval_seconds{namespace="n",instance="a"}', values: 6x99}
      - {series: 'rollcall_chain_last_block_age_seconds{namespace="n",instance="a"}', values: 1x4 70+60x14 1x9}
      - {series: 'rollcall_consensus_faults_tolerated{namespace="n",instance="a"}', values: 0x19 1x9}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v0"}', values: 0x19 1x9}
      - {series: 'rollcall_validator_blocks_until_jail{namespace="n",instance="a",validator="v0"}', values: 50x99}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v1"}', values: 1x4 0x14 1x9}
      - {series: 'rollcall_validator_blocks_until_jail{namespace="n",instance="a",validator="v1"}', values: 90x99}
    promql_expr_test:
      - eval_time: 25m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallValidatorNearJail",namespace="n",network="net",validator="v0"}', value: 19}
          - {labels: '{alertname="RollcallValidatorNotSigning",namespace="n",network="net",validator="v0"}', value: 18}
          - {labels: '{alertname="RollcallQuorumMarginLow",namespace="n",network="net"}', value: 18}
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 13}
          - {labels: '{alertname="RollcallLastBlockOld",namespace="n",network="net"}', value: 12}

  - name: a sudden halt raises no alert on the margin or on a validator
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0 1x9}
      - {series: 'rollcall_consensus_faults_tolerated{namespace="n",instance="a"}', values: 1 0x9}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v0"}', values: 1 0x9}
    promql_expr_test:
      - eval_time: 9m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 7}
    alert_rule_test:
      - eval_time: 9m
        alertname: RollcallChainHalted
        exp_alerts:
          - exp_labels: {severity: critical, namespace: "n", network: net}
            exp_annotations:
              summary: The chain of network n/net is halted, or none of its nodes responds.
              runbook: kubectl rollcall doctor -n n --network net
              runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/halted-chain.md

  - name: a roll may use the margin, and a later run does not end the alert
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_consensus_faults_tolerated{namespace="n",instance="a"}', values: 0x14 1x9}
      - {series: 'rollcall_run_start_timestamp_seconds{namespace="n",instance="a",lock="net"}', values: 1x4 0x4 600x9}
    promql_expr_test:
      - eval_time: 18m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallQuorumMarginLow",namespace="n",network="net"}', value: 8}

  - name: an old block is normal on an idle chain and on a slow chain
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="idle",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="idle",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="idle",instance="a"}', values: 0x9}
      - {series: 'rollcall_chain_last_block_age_seconds{namespace="idle",instance="a"}', values: 9000x9}
      - {series: 'rollcall_chain_block_interval_seconds{namespace="idle",instance="a"}', values: 1x9}
      - {series: 'rollcall_chain_idle{namespace="idle",instance="a"}', values: 1x9}
      - {series: 'rollcall_watch_leader{namespace="slow",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="slow",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="slow",instance="a"}', values: 0x9}
      - {series: 'rollcall_chain_last_block_age_seconds{namespace="slow",instance="a"}', values: 1700x9}
      - {series: 'rollcall_chain_block_interval_seconds{namespace="slow",instance="a"}', values: 900x9}
      - {series: 'rollcall_chain_idle{namespace="slow",instance="a"}', values: 0x9}
    promql_expr_test:
      - eval_time: 9m
        expr: *minutes
        exp_samples: []

  - name: alerts outlast the watcher, which ends at minute 40, until its successor reports a recovery at minute 46
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x39 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x39 stale}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x39 stale}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x39 stale}
      - {series: 'rollcall_chain_block_interval_seconds{namespace="n",instance="a"}', values: 6x39 stale}
      - {series: 'rollcall_consensus_faults_tolerated{namespace="n",instance="a"}', values: 0x39 stale}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v0"}', values: 0x39 stale}
      - {series: 'rollcall_validator_blocks_until_jail{namespace="n",instance="a",validator="v0"}', values: 10x39 stale}
      - {series: 'rollcall_validator_missed_blocks{namespace="n",instance="a",validator="v0"}', values: 90x39 stale}
      - {series: 'rollcall_validator_node_stuck{namespace="n",instance="a",validator="v0"}', values: 1x39 stale}
      - {series: 'rollcall_validator_lag_blocks{namespace="n",instance="a",validator="v0"}', values: 99x39 stale}
      - {series: 'rollcall_validator_lag_blocks{namespace="n",instance="a",validator="v1"}', values: 15x39 stale}
      - {series: 'rollcall_validators{namespace="n",instance="a",state="jailed"}', values: 1x39 stale}
      - {series: 'rollcall_follower_up{namespace="n",instance="a",follower="rpc"}', values: 0x39 stale}
      - {series: 'rollcall_witness_up{namespace="n",instance="a",witness="2"}', values: 0x39 stale}
      - {series: 'rollcall_survive_met{namespace="n",instance="a",kind="zone"}', values: 0x39 stale}
      - {series: 'rollcall_key_returned{namespace="n",instance="a"}', values: 1x39 stale}
      - {series: 'rollcall_upgrade_unprepared{namespace="n",instance="a"}', values: 1x39 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Drifted",reason="Silent"}', values: 1x39 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="TimedOut"}', values: 1x39 stale}
      - {series: 'rollcall_drains_wait_timestamp_seconds{namespace="n",instance="a"}', values: 1x39 stale}
      - {series: 'rollcall_watch_leader{namespace="n",instance="b"}', values: _x44 0 1x9}
      - {series: 'rollcall_watch_info{namespace="n",instance="b",network="net"}', values: _x44 1x9}
      - {series: 'rollcall_chain_halted{namespace="n",instance="b"}', values: _x46 0x9}
      - {series: 'rollcall_consensus_faults_tolerated{namespace="n",instance="b"}', values: _x46 1x9}
      - {series: 'rollcall_validators{namespace="n",instance="b",state="jailed"}', values: _x46 0x9}
      - {series: 'rollcall_condition{namespace="n",instance="b",type="Stalled",reason="Succeeded"}', values: _x46 0x9}
      - {series: 'rollcall_drains_wait_timestamp_seconds{namespace="n",instance="b"}', values: _x46 0x9}
    promql_expr_test:
      - eval_time: 50m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallQuorumMarginLow",namespace="n",network="net"}', value: 44}
          - {labels: '{alertname="RollcallValidatorNotSigning",namespace="n",network="net",validator="v0"}', value: 44}
          - {labels: '{alertname="RollcallValidatorNearJail",namespace="n",network="net",validator="v0"}', value: 45}
          - {labels: '{alertname="RollcallValidatorMissesBlocks",namespace="n",network="net",validator="v0"}', value: 41}
          - {labels: '{alertname="RollcallNodeStuck",namespace="n",network="net",validator="v0"}', value: 45}
          - {labels: '{alertname="RollcallNodeLagging",namespace="n",network="net",validator="v1"}', value: 36}
          - {labels: '{alertname="RollcallValidatorJailed",namespace="n",network="net"}', value: 46}
          - {labels: '{alertname="RollcallFollowerDown",namespace="n",network="net",follower="rpc"}', value: 36}
          - {labels: '{alertname="RollcallWitnessDown",namespace="n",network="net",witness="2"}', value: 31}
          - {labels: '{alertname="RollcallSurviveNotMet",namespace="n",network="net",kind="zone"}', value: 16}
          - {labels: '{alertname="RollcallKeyReturned",namespace="n",network="net"}', value: 46}
          - {labels: '{alertname="RollcallUpgradeUnprepared",namespace="n",network="net"}', value: 41}
          - {labels: '{alertname="RollcallDrifted",namespace="n",network="net"}', value: 31}
          - {labels: '{alertname="RollcallStalled",namespace="n",network="net"}', value: 36}
          - {labels: '{alertname="RollcallDrainsWait",namespace="n",network="net"}', value: 15}
    alert_rule_test:
      - eval_time: 42m
        alertname: RollcallValidatorNearJail
        exp_alerts:
          - exp_labels: {severity: critical, namespace: "n", network: net, validator: v0}
            exp_annotations:
              summary: Validator v0 of network n/net will be jailed unless it signs again.
              runbook: kubectl rollcall status -n n --network net
              runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

  - name: a halt is one alert across a restart of the watcher
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x4 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x4 stale}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 1x4 stale}
      - {series: 'rollcall_watch_leader{namespace="n",instance="b"}', values: _x7 1x9}
      - {series: 'rollcall_watch_info{namespace="n",instance="b",network="net"}', values: _x7 1x9}
      - {series: 'rollcall_chain_halted{namespace="n",instance="b"}', values: _x8 1x3 0x3}
    promql_expr_test:
      - eval_time: 14m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 10}

  - name: a short restart of the watcher does not reset a timer
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x4 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x4 stale}
      - {series: 'up{namespace="n",instance="a",pod="rollcall-watch-a"}', values: 1x4 0 stale}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x4 stale}
      - {series: 'rollcall_follower_up{namespace="n",instance="a",follower="rpc"}', values: 0x4 stale}
      - {series: 'rollcall_watch_leader{namespace="n",instance="b"}', values: _x6 1x9}
      - {series: 'rollcall_watch_info{namespace="n",instance="b",network="net"}', values: _x6 1x9}
      - {series: 'rollcall_chain_halted{namespace="n",instance="b"}', values: _x6 0x9}
      - {series: 'rollcall_follower_up{namespace="n",instance="b",follower="rpc"}', values: _x6 0x9}
    promql_expr_test:
      - eval_time: 12m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallFollowerDown",namespace="n",network="net",follower="rpc"}', value: 3}

  - name: a follower may restart
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_follower_up{namespace="n",instance="a",follower="rpc"}', values: 1 0x8 1x3}
    promql_expr_test:
      - eval_time: 12m
        expr: *minutes
        exp_samples: []

  - name: a dead watcher resolves no alert, and old data raises none
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x4 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x4 stale}
      - {series: 'up{namespace="n",instance="a",pod="rollcall-watch-a"}', values: 1x4 0x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 1x4 stale}
      - {series: 'rollcall_follower_up{namespace="n",instance="a",follower="rpc"}', values: 0x4 stale}
    promql_expr_test:
      - eval_time: 60m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 59}
          - {labels: '{alertname="RollcallWatcherGone",namespace="n"}', value: 46}
    alert_rule_test:
      - eval_time: 60m
        alertname: RollcallWatcherGone
        exp_alerts:
          - exp_labels: {severity: critical, namespace: "n"}
            exp_annotations:
              summary: No watcher reports metrics in namespace n, so the alerts on validators cannot fire.
              runbook: kubectl describe deployment,pod -n n -l app.kubernetes.io/name=rollcall
              runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/monitoring.md#if-the-watcher-fails

  - name: a change of the reason and a failed retry interrupt no alert
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Drifted",reason="PodStuck"}', values: 1x9 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Drifted",reason="ChainHalted"}', values: _x10 1x9 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Drifted",reason="TemplateWaits"}', values: _x20 1x29}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="TimedOut"}', values: 1x11 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="Operation"}', values: _x12 0x2 stale _x2 0x1 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="Refused"}', values: _x15 1x2 stale}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="Succeeded"}', values: _x20 0x29}
    promql_expr_test:
      - eval_time: 45m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallDrifted",namespace="n",network="net"}', value: 5}
          - {labels: '{alertname="RollcallStalled",namespace="n",network="net"}', value: 10}

  - name: the watcher alone raises the alerts on the status
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Drifted",reason="ChainHalted"}', values: 1x99}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="TimedOut"}', values: 1x99}
      - {series: 'rollcall_key_returned{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_upgrade_unprepared{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_validators{namespace="n",instance="a",state="jailed"}', values: 1x99}
      - {series: 'rollcall_run_start_timestamp_seconds{namespace="n",instance="a",lock="net"}', values: 1x99}
    promql_expr_test:
      - eval_time: 70m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 69}
          - {labels: '{alertname="RollcallDrifted",namespace="n",network="net"}', value: 56}
          - {labels: '{alertname="RollcallStalled",namespace="n",network="net"}', value: 61}
          - {labels: '{alertname="RollcallKeyReturned",namespace="n",network="net"}', value: 71}
          - {labels: '{alertname="RollcallUpgradeUnprepared",namespace="n",network="net"}', value: 66}
          - {labels: '{alertname="RollcallValidatorJailed",namespace="n",network="net"}', value: 71}
          - {labels: '{alertname="RollcallLockHeldTooLong",namespace="n",network="net",lock="net"}', value: 5}

  - name: kube-state-metrics alone raises the same alerts
    interval: 1m
    input_series:
      - {series: 'rollcall_network_condition{namespace="n",network="net",type="Ready",reason="ChainHalted"}', values: 0x99}
      - {series: 'rollcall_network_condition{namespace="n",network="net",type="Drifted",reason="ChainHalted"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="n",network="net",type="Stalled",reason="TimedOut"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="n",network="net",type="KeyReturned",reason="InSecret"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="n",network="net",type="UpgradeUnprepared",reason="NoImage"}', values: 1x99}
      - {series: 'rollcall_network_validators_jailed{namespace="n",network="net"}', values: 1x99}
      - {series: 'rollcall_lock_acquired_timestamp_seconds{namespace="n",lock="net"}', values: 1x99}
    promql_expr_test:
      - eval_time: 70m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 69}
          - {labels: '{alertname="RollcallDrifted",namespace="n",network="net"}', value: 56}
          - {labels: '{alertname="RollcallStalled",namespace="n",network="net"}', value: 61}
          - {labels: '{alertname="RollcallKeyReturned",namespace="n",network="net"}', value: 71}
          - {labels: '{alertname="RollcallUpgradeUnprepared",namespace="n",network="net"}', value: 66}
          - {labels: '{alertname="RollcallValidatorJailed",namespace="n",network="net"}', value: 71}
          - {labels: '{alertname="RollcallLockHeldTooLong",namespace="n",network="net",lock="net"}', value: 5}

  - name: both together raise each alert once, even without honor_labels
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Drifted",reason="ChainHalted"}', values: 1x99}
      - {series: 'rollcall_condition{namespace="n",instance="a",type="Stalled",reason="TimedOut"}', values: 1x99}
      - {series: 'rollcall_key_returned{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_upgrade_unprepared{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_validators{namespace="n",instance="a",state="jailed"}', values: 1x99}
      - {series: 'rollcall_run_start_timestamp_seconds{namespace="n",instance="a",lock="net"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="monitoring",exported_namespace="n",network="net",type="Ready",reason="ChainHalted"}', values: 0x99}
      - {series: 'rollcall_network_condition{namespace="monitoring",exported_namespace="n",network="net",type="Drifted",reason="ChainHalted"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="monitoring",exported_namespace="n",network="net",type="Stalled",reason="TimedOut"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="monitoring",exported_namespace="n",network="net",type="KeyReturned",reason="InSecret"}', values: 1x99}
      - {series: 'rollcall_network_condition{namespace="monitoring",exported_namespace="n",network="net",type="UpgradeUnprepared",reason="NoImage"}', values: 1x99}
      - {series: 'rollcall_network_validators_jailed{namespace="monitoring",exported_namespace="n",network="net"}', values: 1x99}
      - {series: 'rollcall_lock_acquired_timestamp_seconds{namespace="monitoring",exported_namespace="n",lock="net"}', values: 1x99}
    promql_expr_test:
      - eval_time: 70m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 69}
          - {labels: '{alertname="RollcallDrifted",namespace="n",network="net"}', value: 56}
          - {labels: '{alertname="RollcallStalled",namespace="n",network="net"}', value: 61}
          - {labels: '{alertname="RollcallKeyReturned",namespace="n",network="net"}', value: 71}
          - {labels: '{alertname="RollcallUpgradeUnprepared",namespace="n",network="net"}', value: 66}
          - {labels: '{alertname="RollcallValidatorJailed",namespace="n",network="net"}', value: 71}
          - {labels: '{alertname="RollcallLockHeldTooLong",namespace="n",network="net",lock="net"}', value: 5}

  - name: the stored status does not contradict the watcher, even while it restarts
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x4 stale _ 1x9}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x4 stale _ 1x9}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x4 stale _ 0x9}
      - {series: 'rollcall_validators{namespace="n",instance="a",state="jailed"}', values: 1x4 stale _ 1x9}
      - {series: 'rollcall_network_condition{namespace="n",network="net",type="Ready",reason="ChainHalted"}', values: 0x99}
      - {series: 'rollcall_network_validators_jailed{namespace="n",network="net"}', values: 0x99}
    promql_expr_test:
      - eval_time: 10m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallValidatorJailed",namespace="n",network="net"}', value: 11}

  - name: networks do not affect each other
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 1x9}
      - {series: 'rollcall_validator_signing{namespace="n",instance="a",validator="v0"}', values: 0x9}
      - {series: 'rollcall_watch_leader{namespace="n",instance="b"}', values: 1x9}
      - {series: 'rollcall_watch_info{namespace="n",instance="b",network="other"}', values: 1x9}
      - {series: 'rollcall_chain_halted{namespace="n",instance="b"}', values: 0x9}
      - {series: 'rollcall_validator_signing{namespace="n",instance="b",validator="v0"}', values: 0x9}
    promql_expr_test:
      - eval_time: 9m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 8}
          - {labels: '{alertname="RollcallValidatorNotSigning",namespace="n",network="other",validator="v0"}', value: 8}

  - name: three repairs fail, with a restart of the watcher between them
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x9 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x9 stale}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x9 stale}
      - {series: 'rollcall_watch_repairs_total{namespace="n",instance="a",operation="scale-up",ending="failed"}', values: 0x2 1x2 2x3 stale}
      - {series: 'rollcall_watch_leader{namespace="n",instance="b"}', values: _x10 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="b",network="net"}', values: _x10 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="b"}', values: _x10 0x99}
      - {series: 'rollcall_watch_repairs_total{namespace="n",instance="b",operation="scale-up",ending="failed"}', values: _x10 0x4 1x99}
    promql_expr_test:
      - eval_time: 20m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallRepairsFail",namespace="n",network="net",operation="scale-up"}', value: 6}

  - name: a watcher does not reconcile until minute 30, and restarts at minute 25
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x24 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x24 stale}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x24 stale}
      - {series: 'process_start_time_seconds{namespace="n",instance="a"}', values: 1x24 stale}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 0x24 stale}
      - {series: 'rollcall_watch_leader{namespace="n",instance="b"}', values: _x25 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="b",network="net"}', values: _x25 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="b"}', values: _x25 0x99}
      - {series: 'process_start_time_seconds{namespace="n",instance="b"}', values: _x25 1500x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="b"}', values: _x25 0x4 1800+60x9}
    promql_expr_test:
      - eval_time: 35m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallBlind",namespace="n",network="net"}', value: 9}

  - name: a watcher reconciles, but does not know the state of the chain
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
    promql_expr_test:
      - eval_time: 9m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallBlind",namespace="n",network="net"}', value: 5}

  - name: a new installation without a network, and a deleted namespace
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_watch_waiting{namespace="n",instance="a"}', values: 1x99}
      - {series: 'up{namespace="n",instance="a",pod="rollcall-watch-a"}', values: 1x99}
      - {series: 'rollcall_watch_leader{namespace="deleted",instance="a"}', values: 1x9 stale}
      - {series: 'rollcall_watch_info{namespace="deleted",instance="a",network="net"}', values: 1x9 stale}
      - {series: 'up{namespace="deleted",instance="a",pod="rollcall-watch-a"}', values: 1x9 stale}
      - {series: 'rollcall_chain_halted{namespace="deleted",instance="a"}', values: 0x8 1 stale}
    promql_expr_test:
      - eval_time: 60m
        expr: *minutes
        exp_samples: []

  - name: the last namespace is deleted during an incident
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x9 stale}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x9 stale}
      - {series: 'up{namespace="n",instance="a",pod="rollcall-watch-a"}', values: 1x9 stale}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 1x9 stale}
    promql_expr_test:
      - eval_time: 60m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallChainHalted",namespace="n",network="net"}', value: 23}

  - name: a watcher never starts, has no pod, is only a standby, or has lost its Deployment
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall:installed{namespace="declared"}', values: 1x99}
      - {series: 'up{namespace="no-image",instance="a",pod="rollcall-watch-a"}', values: 0x99}
      - {series: 'kube_deployment_spec_replicas{namespace="no-pod",deployment="rollcall-watch"}', values: 1x99}
      - {series: 'rollcall_watch_leader{namespace="standby",instance="a"}', values: 0x99}
      - {series: 'rollcall_watch_info{namespace="standby",instance="a",network="net"}', values: 1x99}
      - {series: 'up{namespace="standby",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_leader{namespace="no-deployment",instance="a"}', values: 1 stale}
      - {series: 'rollcall_watch_info{namespace="no-deployment",instance="a",network="net"}', values: 1 stale}
      - {series: 'rollcall_network_condition{namespace="no-deployment",network="net",type="Ready",reason="AllSigning"}', values: 1x99}
    promql_expr_test:
      - eval_time: 14m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallWatcherGone",namespace="declared"}', value: 5}
          - {labels: '{alertname="RollcallWatcherGone",namespace="no-image"}', value: 5}
          - {labels: '{alertname="RollcallWatcherGone",namespace="no-pod"}', value: 5}
          - {labels: '{alertname="RollcallWatcherGone",namespace="standby"}', value: 5}
          - {labels: '{alertname="RollcallWatcherGone",namespace="no-deployment"}', value: 4}

  - name: no watcher was ever scraped
    interval: 1m
    promql_expr_test:
      - eval_time: 14m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallWatcherGone"}', value: 5}

  - name: a volume in a network's namespace is almost full, or will be soon
    interval: 1m
    input_series:
      - {series: 'rollcall_watch_leader{namespace="n",instance="a"}', values: 1x99}
      - {series: 'rollcall_watch_info{namespace="n",instance="a",network="net"}', values: 1x99}
      - {series: 'rollcall_chain_halted{namespace="n",instance="a"}', values: 0x99}
      - {series: 'rollcall_watch_last_look_timestamp_seconds{namespace="n",instance="a"}', values: 1+60x99}
      - {series: 'rollcall_network_condition{namespace="b",network="net",type="Ready",reason="AllSigning"}', values: 1x99}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="n",persistentvolumeclaim="full"}', values: 50x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="n",persistentvolumeclaim="full"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="b",persistentvolumeclaim="growing"}', values: 350-1x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="b",persistentvolumeclaim="growing"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="n",persistentvolumeclaim="steady"}', values: 200x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="n",persistentvolumeclaim="steady"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="n",persistentvolumeclaim="syncing"}', values: 990-5x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="n",persistentvolumeclaim="syncing"}', values: 1000x60}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="unrelated",persistentvolumeclaim="database"}', values: 50x60}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="unrelated",persistentvolumeclaim="database"}', values: 1000x60}
    promql_expr_test:
      - eval_time: 60m
        expr: *minutes
        exp_samples:
          - {labels: '{alertname="RollcallVolumeFillingUp",namespace="n",persistentvolumeclaim="full"}', value: 46}
          - {labels: '{alertname="RollcallVolumeFillingUp",namespace="b",persistentvolumeclaim="growing"}', value: 45}
