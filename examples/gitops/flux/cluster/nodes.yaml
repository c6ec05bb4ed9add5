apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: nodes
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: nodes
  targetNamespace: flux-chain
  interval: 10s
  prune: true
  # Rollcall sets these fields for a restart, a scale or a resync.
  ignore:
    - paths: [/spec/replicas, /spec/updateStrategy]
      target: {kind: StatefulSet, name: rpc}
  healthChecks:
    - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: chain, namespace: flux-chain}
