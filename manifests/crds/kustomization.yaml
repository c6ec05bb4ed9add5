# The CRDs. Apply them once per cluster, as an administrator:
#   kubectl apply --server-side -k manifests/crds
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - rollcall.dev_deploymentlocks.yaml
  - rollcall.dev_validatornetworks.yaml
# Deleting a CRD deletes every ValidatorNetwork with its status, so Argo CD and Flux must never prune it.
commonAnnotations:
  argocd.argoproj.io/sync-options: Delete=false,Prune=false
  kustomize.toolkit.fluxcd.io/prune: disabled
