apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: chain
spec:
  interval: 10s
  chart:
    spec:
      chart: charts/sentries
      sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
  valuesFrom:
    - {kind: ConfigMap, name: chain-values}
    - {kind: ConfigMap, name: chain-values, valuesKey: node-ids.yaml}
  upgrade:
    # Otherwise one crashing node fails every commit, including its own fix.
    disableWait: true
    # A Helm rollback would apply an earlier count and image. The guard denies a commit only for the moment.
    strategy: {name: RetryOnFailure, retryInterval: 10s}
  # A Helm upgrade disregards ignore rules, so the manifest must leave the update strategy to Rollcall.
  postRenderers:
    - kustomize:
        patches:
          - target: {kind: StatefulSet}
            patch: "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: all}, spec: {updateStrategy: null}}"
  driftDetection:
    mode: enabled
    ignore:
      - paths: [/spec/replicas]
        target: {kind: StatefulSet, name: validator}
