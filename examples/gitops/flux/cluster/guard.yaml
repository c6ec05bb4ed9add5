# Once for each cluster. Rollcall's chart has the CRDs, but not these admission policies.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: rollcall-guard
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: guard
  interval: 10s
  prune: false
