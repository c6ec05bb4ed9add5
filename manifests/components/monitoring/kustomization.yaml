# Monitoring for Rollcall: Prometheus alert rules, a Grafana dashboard, and an optional kube-state-metrics
# configuration for the custom resources. Each is a ConfigMap for your monitoring stack to load; see
# docs/guides/monitoring.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: rollcall-alerts
    files: [alerts.yaml]
  - name: rollcall-dashboard
    files: [rollcall.json=dashboard.json]
    options:
      labels: {grafana_dashboard: "1"}
  - name: rollcall-kube-state-metrics
    files: [config.yaml=kube-state-metrics.yaml]
generatorOptions:
  disableNameSuffixHash: true
  labels: {app.kubernetes.io/name: rollcall}
