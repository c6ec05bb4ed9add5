apiVersion: apps/v1
kind: Deployment
metadata:
  name: rollcall-watch
  labels: {app.kubernetes.io/name: rollcall}
spec:
  # replicas is omitted, so that applying this file keeps a higher count. The replicas elect a leader.
  selector:
    matchLabels:
      rollcall.dev/component: watch
  template:
    metadata:
      labels:
[[include "podLabels" . 8]]
        rollcall.dev/component: watch
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
[[include "noMesh" . 8]]
    spec:
      # A drain may evict the watcher, so a standby replica belongs on another Kubernetes node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {rollcall.dev/component: watch}}
[[include "pod" . 6]]
