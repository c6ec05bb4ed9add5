# Made from ../monitoring/alerts.yaml by make generate.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: rollcall
  labels: {app.kubernetes.io/name: rollcall}
spec:
  groups:
    - name: rollcall-record
      rules:
        - alert: RollcallDrifted
          # A template or an upgrade may wait on purpose, for the upgrade's height for example.
          expr: max by (namespace, network, reason) (rollcall_network_condition{type="Drifted",reason!~"TemplateWaits|UpgradePending"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "Network {{ $labels.namespace }}/{{ $labels.network }} has drifted ({{ $labels.reason }}) and wasn't repaired."
            runbook: kubectl rollcall status; docs/operations.md, "Drift"
        - alert: RollcallStalled
          expr: max by (namespace, network, reason) (rollcall_network_condition{type="Stalled"}) == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The last run on network {{ $labels.namespace }}/{{ $labels.network }} failed ({{ $labels.reason }})."
            runbook: kubectl rollcall history; docs/operations.md, "By exit code"
        - alert: RollcallValidatorJailed
          expr: rollcall_network_validators_jailed > 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: "{{ $value }} validators of network {{ $labels.namespace }}/{{ $labels.network }} are jailed."
            runbook: find out why before you unjail; docs/operations.md
        - alert: RollcallLockHeldTooLong
          expr: time() - rollcall_lock_acquired_timestamp_seconds > 3600
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Lock {{ $labels.namespace }}/{{ $labels.lock }} is held for {{ $value | humanizeDuration }}."
            runbook: kubectl rollcall lock
    - name: rollcall-watcher
      rules:
        - alert: RollcallQuorumMarginLow
          expr: rollcall_consensus_faults_tolerated < 1
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: The failure of one more validator stops the chain.
            runbook: kubectl rollcall status; bring silent validators back
        - alert: RollcallBlind
          # Since the last look, or since the watcher's start if it has never looked. One that only stands by doesn't look.
          expr: >-
            time() - (rollcall_watch_last_look_timestamp_seconds > 0 or process_start_time_seconds) > 900
            and on (instance) rollcall_watch_leader == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The watcher can't tell how the network is for {{ $value | humanizeDuration }}."
            runbook: kubectl logs deployment/rollcall-watch
        - alert: RollcallRepairsFail
          expr: increase(rollcall_watch_repairs_total{ending="failed"}[30m]) >= 3
          labels: {severity: warning}
          annotations:
            summary: "Repairs ({{ $labels.operation }}) fail again and again."
            runbook: kubectl rollcall history
        - alert: RollcallDrainsWait
          expr: time() - (rollcall_drains_wait_timestamp_seconds > 0) > 1800
          labels: {severity: warning}
          annotations:
            summary: "Node drains have to wait for the validators for {{ $value | humanizeDuration }}."
            runbook: kubectl get pdb -o yaml says why; docs/operations.md, "Node drains"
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
            runbook: kubectl rollcall status; kubectl rollcall doctor
        - alert: RollcallUpgradeUnprepared
          expr: >-
            max by (namespace, network) (rollcall_network_condition{type="UpgradeUnprepared"}) == 1
            or on (namespace) rollcall_upgrade_unprepared == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The chain in namespace {{ $labels.namespace }} plans an upgrade that Rollcall cannot carry out, and will halt at its height."
            runbook: kubectl rollcall status shows the cause; kubectl rollcall upgrade IMAGE adds the image to spec.upgrades
