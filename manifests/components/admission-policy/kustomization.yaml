# Optional, cluster-scoped: only Rollcall may reduce the number of validator pods. The policy denies other
# reductions, whether by kubectl scale or by applying a manifest.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
