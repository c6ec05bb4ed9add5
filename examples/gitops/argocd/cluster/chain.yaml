apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: chain
  namespace: argocd
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc", namespace: argocd-chain}
  sources:
    - repoURL: https://git.example.com/my-chain.git
      path: charts/sentries
      helm: {valueFiles: [/nodes/values.yaml, /nodes/node-ids.yaml]}
    - repoURL: https://git.example.com/my-chain.git
      path: .
      directory: {recurse: true, include: "{network/*.yaml,nodes/rpc.yaml}"}
  # Rollcall sets these fields for a restart, a scale or a resync.
  ignoreDifferences:
    - {group: apps, kind: StatefulSet, jsonPointers: [/spec/updateStrategy]}
    - {group: apps, kind: StatefulSet, name: validator, jsonPointers: [/spec/replicas]}
    - {group: apps, kind: StatefulSet, name: rpc, jsonPointers: [/spec/replicas]}
  syncPolicy:
    automated: {selfHeal: true, prune: true}
    syncOptions: [RespectIgnoreDifferences=true]
    # The guard denies a commit only for the moment. Each retry takes the newest commit.
    retry:
      limit: -1
      refresh: true
      backoff: {duration: 5s, factor: 2, maxDuration: 20s}
