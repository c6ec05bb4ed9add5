# The result of each commit. This Kustomization applies nothing, so its wait for a roll delays no later commit.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: health
  namespace: flux-system
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: health
  targetNamespace: flux-chain
  interval: 10s
  prune: true
  dependsOn: [{name: network}, {name: nodes}]
  timeout: 30m # longer than a roll
  healthChecks:
    - {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork, name: my-chain, namespace: flux-chain}
    - {apiVersion: apps/v1, kind: StatefulSet, name: validator, namespace: flux-chain}
    - {apiVersion: apps/v1, kind: StatefulSet, name: sentry, namespace: flux-chain}
    - {apiVersion: apps/v1, kind: StatefulSet, name: rpc, namespace: flux-chain}
  healthCheckExprs:
    - apiVersion: rollcall.dev/v1alpha1
      kind: ValidatorNetwork
      failed: status.conditions.exists(c, c.type in ['Stalled', 'UpgradeUnprepared', 'KeyReturned'] && c.status == 'True')
      current: >-
        status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
        && !status.conditions.exists(c, c.type == 'Reconciling' && c.status == 'True')
    # A paused StatefulSet looks healthy at once. It is current when its pods have the template, or when the
    # ValidatorNetwork reports why they do not get it now.
    - apiVersion: apps/v1
      kind: StatefulSet
      current: >-
        status.?updatedReplicas.orValue(0) == spec.replicas
        || metadata.?annotations[?'rollcall.dev/reported-revision'].orValue('') == status.updateRevision
    # Flux's own check never passes for a paused Deployment. A Kustomization or a HelmRelease that waits for a node's Deployment needs this one.
    - apiVersion: apps/v1
      kind: Deployment
      current: status.?availableReplicas.orValue(0) == spec.replicas
