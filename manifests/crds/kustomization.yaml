# The cluster-wide part of Rollcall. Apply it once per cluster, as a cluster administrator:
#   kubectl apply --server-side -k manifests/crds
# Never delete it: deleting a CRD deletes every ValidatorNetwork with its status. The CRDs' annotations keep
# Argo CD and Flux from pruning them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - rollcall.dev_deploymentlocks.yaml
  - rollcall.dev_validatornetworks.yaml
  - ../cluster
