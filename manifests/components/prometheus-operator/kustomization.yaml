# For the Prometheus Operator: a PodMonitor for the watcher, and the alert rules. If your Prometheus selects
# by label, such as release: kube-prometheus-stack, add that label to both objects with "labels".
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - podmonitor.yaml
  - rules.yaml
