# Alert rules for Prometheus. The first group needs kube-state-metrics with kube-state-metrics.yaml, the
# next two groups need the watcher, and the last group works with either.
groups:
  - name: rollcall-record
    rules:
      - alert: RollcallDrifted
        # A template or an upgrade may be pending on purpose, for example until the upgrade height.
        expr: max by (namespace, network, reason) (rollcall_network_condition{type="Drifted",reason!~"TemplateWaits|UpgradePending"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Network {{ $labels.namespace }}/{{ $labels.network }} has drifted ({{ $labels.reason }}) and has not been repaired."
          runbook: kubectl rollcall status; docs/concepts/drift.md
      - alert: RollcallStalled
        expr: max by (namespace, network, reason) (rollcall_network_condition{type="Stalled"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last run on network {{ $labels.namespace }}/{{ $labels.network }} failed ({{ $labels.reason }})."
          runbook: kubectl rollcall status; docs/runbooks/stuck-run.md
      - alert: RollcallValidatorJailed
        expr: rollcall_network_validators_jailed > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} validators of network {{ $labels.namespace }}/{{ $labels.network }} are jailed."
          runbook: kubectl rollcall status; docs/runbooks/jailed-validator.md
      - alert: RollcallLockHeldTooLong
        expr: time() - rollcall_lock_acquired_timestamp_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Lock {{ $labels.namespace }}/{{ $labels.lock }} has been held for {{ $value | humanizeDuration }}."
          runbook: kubectl rollcall status; docs/runbooks/stuck-run.md
  - name: rollcall-watcher
    rules:
      - alert: RollcallQuorumMarginLow
        expr: rollcall_consensus_faults_tolerated < 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The chain will halt if one more validator fails.
          runbook: kubectl rollcall status; docs/runbooks/jailed-validator.md
      - alert: RollcallSurviveNotMet
        # A restart or a change of the members may break the rule for a while.
        expr: rollcall_survive_met == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The chain may halt if one {{ $labels.kind }} is lost, contrary to spec.safety.survive."
          runbook: kubectl rollcall doctor; docs/guides/failure-domains.md
      - alert: RollcallBlind
        # Time since the last reconciliation, or since startup if there was none. Standby replicas do not
        # reconcile.
        expr: >-
          time() - (rollcall_watch_last_look_timestamp_seconds > 0 or process_start_time_seconds) > 900
          and on (instance) rollcall_watch_leader == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The watcher has been unable to check the network for {{ $value | humanizeDuration }}."
          runbook: kubectl logs deployment/rollcall-watch
      - alert: RollcallWatcherGone
        # The first part finds a namespace that has lost its leader. The second part finds a watcher that
        # was never scraped, unless kube-state-metrics serves an installation without a watcher.
        expr: >-
          (max by (namespace) (last_over_time(rollcall_watch_leader[7d])) unless on (namespace) rollcall_watch_leader == 1)
          or on () (absent(rollcall_watch_leader) unless on () rollcall_network_condition)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No watcher reports metrics{{ with $labels.namespace }} in namespace {{ . }}{{ end }}, so the alerts on validators cannot fire."
          runbook: kubectl describe deployment/rollcall-watch; kubectl rollcall doctor
      - alert: RollcallRepairsFail
        expr: increase(rollcall_watch_repairs_total{ending="failed"}[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "Repairs ({{ $labels.operation }}) are failing repeatedly."
          runbook: kubectl rollcall status; docs/runbooks/stuck-run.md
      - alert: RollcallDrainsWait
        expr: time() - (rollcall_drains_wait_timestamp_seconds > 0) > 1800
        labels: {severity: warning}
        annotations:
          summary: "Node drains have been blocked by the validators for {{ $value | humanizeDuration }}."
          runbook: kubectl get pdb -o yaml shows the cause; docs/guides/node-drains.md
  - name: rollcall-validators
    rules:
      - alert: RollcallValidatorNotSigning
        expr: rollcall_validator_signing == 0 unless ignoring (validator) rollcall_chain_halted == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Validator {{ $labels.validator }} is not signing."
          runbook: kubectl rollcall status; docs/runbooks/jailed-validator.md
      - alert: RollcallValidatorNearJail
        # The validator is silent, and at the current pace the chain jails it within half an hour.
        expr: >-
          rollcall_validator_blocks_until_jail
          and rollcall_validator_blocks_until_jail * ignoring (validator) group_left rollcall_chain_block_interval_seconds < 1800
          and rollcall_validator_signing == 0
          unless ignoring (validator) rollcall_chain_halted == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Validator {{ $labels.validator }} is jailed if it misses {{ $value }} more blocks."
          runbook: kubectl rollcall status; docs/runbooks/jailed-validator.md
      - alert: RollcallValidatorMissesBlocks
        expr: rollcall_validator_missed_blocks > rollcall_validator_blocks_until_jail
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Validator {{ $labels.validator }} has missed {{ $value }} blocks, over half of what the chain allows."
          runbook: kubectl rollcall board; postpone restarts until the count falls
      - alert: RollcallNodeStuck
        expr: rollcall_validator_node_stuck == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node of {{ $labels.validator }} is stuck, while the chain continues."
          runbook: kubectl logs shows the cause; docs/guides/witnesses.md
      - alert: RollcallNodeLagging
        expr: rollcall_validator_lag_blocks > 10 unless rollcall_validator_node_stuck == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The node of {{ $labels.validator }} is {{ $value }} blocks behind the chain."
          runbook: check the node's peers, CPU and disk
      - alert: RollcallLastBlockOld
        # Unlike RollcallChainHalted, this also fires while a run holds the lock.
        expr: >-
          rollcall_chain_last_block_age_seconds > 60 + 11 * rollcall_chain_block_interval_seconds
          unless rollcall_chain_idle == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The last known block is {{ $value | humanizeDuration }} old."
          runbook: kubectl rollcall status; docs/runbooks/halted-chain.md
      - alert: RollcallFollowerDown
        # The loss of a validator's last sentry raises a critical alert on the validator or the chain.
        expr: rollcall_follower_up == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Follower {{ $labels.follower }} does not follow the chain."
          runbook: kubectl rollcall status; docs/guides/followers.md
      - alert: RollcallWitnessDown
        expr: rollcall_witness_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Witness {{ $labels.witness }} of spec.chain.witnesses does not follow the chain."
          runbook: kubectl rollcall doctor; docs/guides/witnesses.md
  - name: rollcall-chain
    rules:
      - alert: RollcallChainHalted
        expr: >-
          max by (namespace, network) (rollcall_network_condition{type="Ready",reason=~"ChainHalted|ChainUnreachable"}) == 0
          or on (namespace) rollcall_chain_halted == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The chain in namespace {{ $labels.namespace }} is halted, or none of its nodes responds."
          runbook: kubectl rollcall status; docs/runbooks/halted-chain.md
      - alert: RollcallUpgradeUnprepared
        expr: >-
          max by (namespace, network) (rollcall_network_condition{type="UpgradeUnprepared"}) == 1
          or on (namespace) rollcall_upgrade_unprepared == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The chain in namespace {{ $labels.namespace }} plans or votes on an upgrade that Rollcall cannot carry out, and would halt at its height."
          runbook: kubectl rollcall status shows the cause and the next command; docs/guides/chain-upgrade.md
      - alert: RollcallKeyReturned
        # It does not wait, because one double signature tombstones a validator.
        expr: >-
          max by (namespace, network) (rollcall_network_condition{type="KeyReturned"}) == 1
          or on (namespace) rollcall_key_returned == 1
        labels: {severity: critical}
        annotations:
          summary: "A Secret in namespace {{ $labels.namespace }} holds a consensus key that has moved, so a validator could double-sign."
          runbook: kubectl rollcall doctor; docs/guides/move-a-key.md
      - alert: RollcallVolumeFillingUp
        # It needs the kubelet's metrics. The trend counts only above 60% of the capacity, because a sync fills a new volume quickly.
        expr: >-
          min by (namespace, persistentvolumeclaim) (
          kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.1
          or (kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.4
          and predict_linear(kubelet_volume_stats_available_bytes[3h], 48 * 3600) < 0))
          and on (namespace) (rollcall_watch_leader or rollcall_network_condition)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is filling up: {{ $value | humanizePercentage }} is free."
          runbook: expand the claim, or prune the node; docs/guides/monitoring.md
