# Apart from the nodes, so that a corrected entry of spec.upgrades is applied while the guard holds a StatefulSet.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: network
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: network
  targetNamespace: flux-chain
  interval: 10s
  prune: true
