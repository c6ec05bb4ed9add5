apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: rollcall
spec:
  interval: 10m
  chart:
    spec:
      chart: charts/rollcall
      sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
  valuesFrom:
    - {kind: ConfigMap, name: rollcall-values}
  install: {crds: CreateReplace}
  upgrade: {crds: CreateReplace}
