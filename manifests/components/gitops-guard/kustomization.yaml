# Optional, cluster-scoped: Flux and Argo CD cannot revert a change that a run of Rollcall depends on.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
