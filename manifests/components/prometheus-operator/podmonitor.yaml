apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: rollcall-watch
  labels: {app.kubernetes.io/name: rollcall}
spec:
  selector:
    matchLabels: {rollcall.dev/component: watch}
  podMetricsEndpoints:
    - port: metrics
