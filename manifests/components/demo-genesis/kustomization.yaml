# The Job that generates the demo's keys and genesis in the cluster. `kubectl rollcall new devnet` generates
# the same Job for any chain.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - job.yaml
