# Optional, cluster-scoped, requires Kubernetes 1.36 or later: reapplying a manifest, with or without
# replicas, keeps the number of validator pods that Rollcall set.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
