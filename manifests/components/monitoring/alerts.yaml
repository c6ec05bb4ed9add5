# Alert rules for Prometheus. They need the watcher's metrics, with the target labels namespace and pod.
# kube-state-metrics is optional. All rules are in one group, so that they are evaluated in order.
groups:
  - name: rollcall
    # The ranges of one minute must hold two evaluations, because Prometheus 3 excludes the first instant of a range.
    interval: 30s
    rules:
      # The network of each watcher.
      - record: rollcall:watcher
        expr: group by (namespace, instance, network) (rollcall_watch_info)

      # The namespaces that should have a watcher: its pod is a target, its Deployment exists, a network that it
      # has watched exists, or the user records rollcall:installed. The five minutes cover the replacement of a pod.
      - record: rollcall:watcher_expected
        expr: >-
          group by (namespace) (
          last_over_time(up{pod=~"rollcall-watch-.+"}[5m])
          or (last_over_time(up[5m]) and on (namespace, job, instance) last_over_time(rollcall_watch_leader[7d]))
          or rollcall:installed
          or label_replace(kube_deployment_spec_replicas{deployment="rollcall-watch"}, "namespace", "$1", "exported_namespace", "(.+)")
          or (label_replace(rollcall_network_condition, "namespace", "$1", "exported_namespace", "(.+)")
          and on (namespace) last_over_time(rollcall_watch_leader[7d])))

      # The metrics that the alerts read, with the name in the label metric. It adds the network, and drops the pod,
      # which would give an alert a new identity at each restart. One query reads them all, so they are of one scrape.
      # It lists each name, because Google's managed Prometheus rejects a pattern on the name.
      - record: rollcall:state
        expr: >-
          max by (namespace, network, metric, validator, follower, witness, kind, type, reason, state, lock) (
          (
          label_replace(rollcall_chain_block_interval_seconds, "metric", "rollcall_chain_block_interval_seconds", "", "")
          or label_replace(rollcall_chain_halted, "metric", "rollcall_chain_halted", "", "")
          or label_replace(rollcall_chain_idle, "metric", "rollcall_chain_idle", "", "")
          or label_replace(rollcall_chain_last_block_age_seconds, "metric", "rollcall_chain_last_block_age_seconds", "", "")
          or label_replace(rollcall_condition, "metric", "rollcall_condition", "", "")
          or label_replace(rollcall_consensus_faults_tolerated, "metric", "rollcall_consensus_faults_tolerated", "", "")
          or label_replace(rollcall_drains_wait_timestamp_seconds, "metric", "rollcall_drains_wait_timestamp_seconds", "", "")
          or label_replace(rollcall_follower_up, "metric", "rollcall_follower_up", "", "")
          or label_replace(rollcall_key_returned, "metric", "rollcall_key_returned", "", "")
          or label_replace(rollcall_run_start_timestamp_seconds, "metric", "rollcall_run_start_timestamp_seconds", "", "")
          or label_replace(rollcall_survive_met, "metric", "rollcall_survive_met", "", "")
          or label_replace(rollcall_upgrade_unprepared, "metric", "rollcall_upgrade_unprepared", "", "")
          or label_replace(rollcall_validator_blocks_until_jail, "metric", "rollcall_validator_blocks_until_jail", "", "")
          or label_replace(rollcall_validator_jailed, "metric", "rollcall_validator_jailed", "", "")
          or label_replace(rollcall_validator_lag_blocks, "metric", "rollcall_validator_lag_blocks", "", "")
          or label_replace(rollcall_validator_missed_blocks, "metric", "rollcall_validator_missed_blocks", "", "")
          or label_replace(rollcall_validator_node_stuck, "metric", "rollcall_validator_node_stuck", "", "")
          or label_replace(rollcall_validator_signing, "metric", "rollcall_validator_signing", "", "")
          or label_replace(rollcall_validators, "metric", "rollcall_validators", "", "")
          or label_replace(rollcall_watch_leader, "metric", "rollcall_watch_leader", "", "")
          or label_replace(rollcall_witness_up, "metric", "rollcall_witness_up", "", ""))
          * on (namespace, instance) group_left (network) rollcall:watcher
          or label_replace(
          label_replace(rollcall_lock_acquired_timestamp_seconds, "metric", "rollcall_lock_acquired_timestamp_seconds", "", "")
          or label_replace(rollcall_lock_token, "metric", "rollcall_lock_token", "", "")
          or label_replace(rollcall_network_condition, "metric", "rollcall_network_condition", "", "")
          or label_replace(rollcall_network_validators_jailed, "metric", "rollcall_network_validators_jailed", "", ""),
          "namespace", "$1", "exported_namespace", "(.+)"))

      - record: rollcall:condition
        expr: max by (namespace, network, type, reason) (rollcall:state{metric=~"rollcall_condition|rollcall_network_condition"})

      # kube-state-metrics reports the stored status, which is outdated during a run. It counts only without a watcher.
      - record: rollcall:halted
        expr: >-
          max by (namespace, network) (rollcall:state{metric="rollcall_chain_halted"})
          or max by (namespace, network) (
          (rollcall:state{metric="rollcall_network_condition",type="Ready",reason=~"ChainHalted|ChainUnreachable"} == bool 0
          or rollcall:state{metric="rollcall_network_condition",type="Ready"} * 0)
          unless on (namespace, network) last_over_time(rollcall:state{metric="rollcall_chain_halted"}[5m]))

      - record: rollcall:jailed
        expr: >-
          max by (namespace, network) (
          rollcall:state{metric="rollcall_validators",state="jailed"}
          or (rollcall:state{metric="rollcall_network_validators_jailed"}
          unless on (namespace, network) last_over_time(rollcall:state{metric="rollcall_validators"}[5m])))

      # The networks whose watcher sees new blocks. Only blocks show whether a validator works.
      - record: rollcall:producing
        expr: group by (namespace, network) (rollcall:state{metric="rollcall_chain_halted"} == 0)

      # The alerts of the previous evaluation, with the value -1. An alert below continues until there is evidence of a
      # recovery, because missing data is no such evidence. A firing alert ends 15 minutes after its network has
      # disappeared, unless RollcallWatcherGone fires. A pending alert keeps its timer for one minute without data.
      - record: rollcall:active
        expr: >-
          -group by (alert, namespace, network, validator, follower, witness, kind, lock) (label_replace(
          (ALERTS{alertname=~"Rollcall.+",alertstate="firing"}
          and on (namespace, network) last_over_time(rollcall:state{metric=~"rollcall_watch_leader|rollcall_network_condition"}[15m]))
          or (ALERTS{alertname=~"Rollcall.+",alertstate="firing"}
          and on (namespace) ALERTS{alertname="RollcallWatcherGone",alertstate="firing"})
          or (ALERTS{alertname=~"Rollcall.+",alertstate="pending"}
          and on (namespace, network) last_over_time(rollcall:state{metric="rollcall_chain_halted"}[1m])
          and on (namespace) up{pod=~"rollcall-watch-.+"}
          unless on (namespace, network) rollcall:state{metric="rollcall_chain_halted"}),
          "alert", "$1", "alertname", "(.+)"))

      - alert: RollcallChainHalted
        expr: >-
          max by (namespace, network) (
          rollcall:halted == 1
          or rollcall:active{alert="RollcallChainHalted"} unless on (namespace, network) rollcall:halted)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The chain of network {{ $labels.namespace }}/{{ $labels.network }} is halted, or none of its nodes responds."
          runbook: "kubectl rollcall doctor -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/halted-chain.md

      - alert: RollcallLastBlockOld
        expr: >-
          max by (namespace, network) (
          rollcall:state{metric="rollcall_chain_last_block_age_seconds"}
          > on (namespace, network) 60 + 11 * rollcall:state{metric="rollcall_chain_block_interval_seconds"}
          unless on (namespace, network) rollcall:state{metric="rollcall_chain_idle"} == 1
          or rollcall:active{alert="RollcallLastBlockOld"} unless on (namespace, network) rollcall:producing)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The last known block of network {{ $labels.namespace }}/{{ $labels.network }} is overdue by more than a minute."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/halted-chain.md

      - alert: RollcallQuorumMarginLow
        # It does not begin during a run, because a roll uses the margin on purpose.
        expr: >-
          max by (namespace, network) (
          rollcall:state{metric="rollcall_consensus_faults_tolerated"} < 1
          and on (namespace, network) rollcall:producing
          unless on (namespace, network) rollcall:state{metric="rollcall_run_start_timestamp_seconds"} > 0
          or rollcall:active{alert="RollcallQuorumMarginLow"}
            unless on (namespace, network) rollcall:state{metric="rollcall_consensus_faults_tolerated"} >= 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The chain of network {{ $labels.namespace }}/{{ $labels.network }} cannot tolerate the failure of another validator."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallValidatorNotSigning
        expr: >-
          max by (namespace, network, validator) (
          rollcall:state{metric="rollcall_validator_signing"} == 0 and on (namespace, network) rollcall:producing
          or rollcall:active{alert="RollcallValidatorNotSigning"} unless on (namespace, network) rollcall:producing)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Validator {{ $labels.validator }} of network {{ $labels.namespace }}/{{ $labels.network }} is not signing."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallValidatorNearJail
        # The validator is silent, and at the current pace the chain jails it within half an hour.
        # The range covers a failed query for its missed blocks.
        expr: >-
          max by (namespace, network, validator) (
          last_over_time(rollcall:state{metric="rollcall_validator_blocks_until_jail"}[1m])
          < on (namespace, network) group_left 1800 / rollcall:state{metric="rollcall_chain_block_interval_seconds"}
          and on (namespace, network, validator) rollcall:state{metric="rollcall_validator_signing"} == 0
          and on (namespace, network) rollcall:producing
          unless on (namespace, network, validator) rollcall:state{metric="rollcall_validator_jailed"} == 1
          or rollcall:active{alert="RollcallValidatorNearJail"} unless on (namespace, network) rollcall:producing)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Validator {{ $labels.validator }} of network {{ $labels.namespace }}/{{ $labels.network }} will be jailed
            {{ if ge $value 0.0 }}if it misses {{ $value }} more blocks{{ else }}unless it signs again{{ end }}."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallValidatorJailed
        # It does not wait, because RollcallValidatorNearJail ends at the jailing.
        expr: >-
          max by (namespace, network) (
          rollcall:jailed > 0
          or rollcall:active{alert="RollcallValidatorJailed"} unless on (namespace, network) rollcall:jailed)
        labels: {severity: critical}
        annotations:
          summary: "Network {{ $labels.namespace }}/{{ $labels.network }} has {{ if gt $value 1.0 }}{{ $value }} jailed
            validators{{ else }}a jailed validator{{ end }}."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallValidatorMissesBlocks
        expr: >-
          max by (namespace, network, validator) (
          last_over_time(rollcall:state{metric="rollcall_validator_missed_blocks"}[1m])
          > on (namespace, network, validator) last_over_time(rollcall:state{metric="rollcall_validator_blocks_until_jail"}[1m])
          or rollcall:active{alert="RollcallValidatorMissesBlocks"} unless on (namespace, network) rollcall:producing)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Validator {{ $labels.validator }} of network {{ $labels.namespace }}/{{ $labels.network }} has missed over half of the
            blocks that the chain allows. Postpone its restarts."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallNodeStuck
        expr: >-
          max by (namespace, network, validator) (
          rollcall:state{metric="rollcall_validator_node_stuck"} == 1
          or rollcall:active{alert="RollcallNodeStuck"} unless on (namespace, network) rollcall:producing)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node of {{ $labels.validator }} in network {{ $labels.namespace }}/{{ $labels.network }} is stuck, while the chain continues."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallNodeLagging
        expr: >-
          max by (namespace, network, validator) (
          rollcall:state{metric="rollcall_validator_lag_blocks"} > 10
          unless on (namespace, network, validator) rollcall:state{metric="rollcall_validator_node_stuck"} == 1
          or rollcall:active{alert="RollcallNodeLagging"} unless on (namespace, network) rollcall:producing)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The node of {{ $labels.validator }} in network {{ $labels.namespace }}/{{ $labels.network }} is over 10 blocks behind
            the chain. Check its peers, CPU and disk."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/jailed-validator.md

      - alert: RollcallFollowerDown
        # The loss of a validator's last sentry raises a critical alert on the validator or the chain.
        expr: >-
          max by (namespace, network, follower) (
          rollcall:state{metric="rollcall_follower_up"} == 0
          or rollcall:active{alert="RollcallFollowerDown"} unless on (namespace, network) rollcall:producing)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Follower {{ $labels.follower }} of network {{ $labels.namespace }}/{{ $labels.network }} does not follow the chain."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/followers.md#if-a-follower-fails

      - alert: RollcallWitnessDown
        expr: >-
          max by (namespace, network, witness) (
          rollcall:state{metric="rollcall_witness_up"} == 0
          or rollcall:active{alert="RollcallWitnessDown"} unless on (namespace, network) rollcall:producing)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Witness {{ $labels.witness }} in spec.chain.witnesses of network {{ $labels.namespace }}/{{ $labels.network }} does not follow the chain."
          runbook: "kubectl rollcall doctor -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/witnesses.md#if-a-witness-fails

      - alert: RollcallSurviveNotMet
        # A restart or a change of the members may break the rule for a while.
        expr: >-
          max by (namespace, network, kind) (
          rollcall:state{metric="rollcall_survive_met"} == 0
          or rollcall:active{alert="RollcallSurviveNotMet"} unless on (namespace, network) rollcall:producing)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The chain of network {{ $labels.namespace }}/{{ $labels.network }} may halt if one {{ $labels.kind }} is lost, contrary
            to spec.safety.survive."
          runbook: "kubectl rollcall doctor -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/failure-domains.md

      - alert: RollcallKeyReturned
        # It does not wait, because one double signature tombstones a validator.
        expr: >-
          max by (namespace, network) (
          rollcall:condition{type="KeyReturned"} == 1
          or on (namespace) rollcall:state{metric="rollcall_key_returned"} == 1
          or rollcall:active{alert="RollcallKeyReturned"}
            unless on (namespace, network) (rollcall:condition or rollcall:state{metric="rollcall_key_returned"}))
        labels: {severity: critical}
        annotations:
          summary: "A Secret of network {{ $labels.namespace }}/{{ $labels.network }} holds a consensus key that has moved, so a validator could double-sign."
          runbook: "kubectl rollcall doctor -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/move-a-key.md#if-the-key-returns

      - alert: RollcallUpgradeUnprepared
        expr: >-
          max by (namespace, network) (
          rollcall:condition{type="UpgradeUnprepared"} == 1
          or on (namespace) rollcall:state{metric="rollcall_upgrade_unprepared"} == 1
          or rollcall:active{alert="RollcallUpgradeUnprepared"}
            unless on (namespace, network) (rollcall:condition or rollcall:state{metric="rollcall_upgrade_unprepared"}))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The chain of network {{ $labels.namespace }}/{{ $labels.network }} plans or votes on an upgrade that Rollcall cannot
            carry out, and would halt at its height."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/chain-upgrade.md

      - alert: RollcallDrifted
        # A template or an upgrade may be pending on purpose, for example until the upgrade height.
        expr: >-
          max by (namespace, network) (
          rollcall:condition{type="Drifted",reason!~"TemplateWaits|UpgradePending"} == 1
          or rollcall:active{alert="RollcallDrifted"} unless on (namespace, network) rollcall:condition)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Network {{ $labels.namespace }}/{{ $labels.network }} has drifted, and has not been repaired."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/concepts/drift.md

      - alert: RollcallStalled
        # A new run clears the condition when it starts, but only its success ends the alert.
        expr: >-
          max by (namespace, network) (
          rollcall:condition{type="Stalled"} == 1
          or rollcall:active{alert="RollcallStalled"} unless on (namespace, network) rollcall:condition{type="Stalled",reason!~"Operation|Retrying"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Network {{ $labels.namespace }}/{{ $labels.network }} is stalled: a run has failed, or a change is blocked."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/stuck-run.md

      - alert: RollcallLockHeldTooLong
        # kube-state-metrics reports only the lock's name, which is the network's name by default.
        expr: >-
          max by (namespace, network, lock) (
          time() - (rollcall:state{metric="rollcall_run_start_timestamp_seconds"} > 0) > 3600
          or on (namespace, lock) label_replace(time() - rollcall:state{metric="rollcall_lock_acquired_timestamp_seconds"} > 3600,
            "network", "$1", "lock", "(.+)")
          or rollcall:active{alert="RollcallLockHeldTooLong"}
            unless on (namespace, lock) rollcall:state{metric=~"rollcall_run_start_timestamp_seconds|rollcall_lock_token"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A run has held the lock of network {{ $labels.namespace }}/{{ $labels.network }} for over an hour."
          runbook: "kubectl rollcall lock -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/stuck-run.md

      - alert: RollcallRepairsFail
        expr: >-
          sum by (namespace, network, operation) (
          increase(rollcall_watch_repairs_total{ending="failed"}[30m])
          * on (namespace, instance) group_left (network) topk by (namespace, instance) (1, last_over_time(rollcall:watcher{network!=""}[30m]))
          or on (namespace, instance, operation) increase(rollcall_watch_repairs_total{ending="failed"}[30m])) >= 3
        labels: {severity: warning}
        annotations:
          summary: "Repairs ({{ $labels.operation }}) of network {{ $labels.namespace }}/{{ $labels.network }} are failing repeatedly."
          runbook: "kubectl rollcall status -n {{ $labels.namespace }}{{ with $labels.network }} --network {{ . }}{{ end }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/runbooks/stuck-run.md

      - alert: RollcallDrainsWait
        expr: >-
          max by (namespace, network) (
          time() - (rollcall:state{metric="rollcall_drains_wait_timestamp_seconds"} > 0) > 1800
          or rollcall:active{alert="RollcallDrainsWait"} unless on (namespace, network) rollcall:state{metric="rollcall_drains_wait_timestamp_seconds"})
        labels: {severity: warning}
        annotations:
          summary: "The validators of network {{ $labels.namespace }}/{{ $labels.network }} have blocked node drains for over 30 minutes."
          runbook: "kubectl get pdb -n {{ $labels.namespace }} -o yaml"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/node-drains.md#if-a-drain-is-blocked

      - alert: RollcallBlind
        # The leader has not reconciled for 15 minutes, counted from its start if it never has, or does not know the state of the chain.
        expr: >-
          max by (namespace, network) (
          (time() - (rollcall_watch_last_look_timestamp_seconds > 0 or process_start_time_seconds) > 900
          and on (namespace, instance) rollcall_watch_leader == 1)
          * on (namespace, instance) group_left (network) rollcall:watcher
          or rollcall:state{metric="rollcall_watch_leader"} == 1 unless on (namespace, network) rollcall:state{metric="rollcall_chain_halted"}
          or rollcall:active{alert="RollcallBlind"}
            unless on (namespace) (rollcall_watch_last_look_timestamp_seconds > 0 and on (namespace, instance) rollcall_watch_leader == 1))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The watcher is unable to check network {{ $labels.namespace }}/{{ $labels.network }}."
          runbook: "kubectl logs -n {{ $labels.namespace }} -l rollcall.dev/component=watch --tail=50"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/monitoring.md#if-the-watcher-fails

      - alert: RollcallWatcherGone
        # The second part finds that no watcher was ever scraped, unless kube-state-metrics serves an installation without a watcher.
        expr: >-
          rollcall:watcher_expected unless on (namespace) (rollcall_watch_leader == 1 or rollcall_watch_waiting == 1)
          or on () (absent_over_time(rollcall_watch_leader[7d]) unless on () last_over_time(rollcall:state{metric="rollcall_network_condition"}[7d]))
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No watcher reports metrics{{ with $labels.namespace }} in namespace {{ . }}{{ end }}, so the alerts on validators cannot fire."
          runbook: "kubectl describe deployment,pod {{ with $labels.namespace }}-n {{ . }}{{ else }}-A{{ end }} -l app.kubernetes.io/name=rollcall"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/monitoring.md#if-the-watcher-fails

      - alert: RollcallVolumeFillingUp
        # It needs the kubelet's metrics. The trend counts only above 60% of the capacity, because a sync fills a new volume quickly.
        expr: >-
          min by (namespace, persistentvolumeclaim) (
          kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.1
          or (kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.4
          and predict_linear(kubelet_volume_stats_available_bytes[3h], 48 * 3600) < 0))
          and on (namespace) (rollcall:watcher_expected or rollcall:state{metric=~"rollcall_watch_leader|rollcall_network_condition"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is filling up: {{ $value | humanizePercentage }} is free."
          runbook: "kubectl describe pvc -n {{ $labels.namespace }} {{ $labels.persistentvolumeclaim }}"
          runbook_url: https://github.com/rollcall-dev/rollcall/blob/main/docs/guides/monitoring.md#volumes
