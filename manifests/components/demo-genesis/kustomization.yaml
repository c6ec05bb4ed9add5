# The Job that makes the demo's keys and genesis in the cluster: the one that
# `kubectl rollcall new devnet` writes for any chain.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - job.yaml
