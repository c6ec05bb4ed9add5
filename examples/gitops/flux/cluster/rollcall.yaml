apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: rollcall
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: rollcall
  targetNamespace: flux-chain
  interval: 10s
  prune: true
