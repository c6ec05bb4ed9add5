# Optional, cluster-scoped: prevents users and tools from deleting or stopping the workload of a validator
# that is in consensus. Run kubectl rollcall remove first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
