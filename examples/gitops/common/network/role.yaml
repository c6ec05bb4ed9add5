# The permissions for this network. After a change of its nodes or of maxValidators, print them again: kubectl rollcall rbac
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-network-my-chain
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [patch], resourceNames: [validator, sentry, rpc]}
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
    resourceNames:
      - validator-0
      - validator-1
      - validator-2
      - validator-3
      - validator-4
      - validator-5
      - sentry-0
      - sentry-1
      - rpc-0
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - validator-0-keys
      - validator-0-operator
      - validator-1-keys
      - validator-1-operator
      - validator-2-keys
      - validator-2-operator
      - validator-3-keys
      - validator-3-operator
      - validator-4-keys
      - validator-4-operator
      - validator-5-keys
      - validator-5-operator
  - {apiGroups: [""], resources: [configmaps], verbs: [patch], resourceNames: [chain-settings]}
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch]
    resourceNames:
      - genesis
      - genesis.rollcall-rejected
      - genesis.rollcall-working
      - sentries
      - sentries.rollcall-rejected
      - sentries.rollcall-working
      - start
      - start.rollcall-rejected
      - start.rollcall-working
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [delete]
    resourceNames:
      - genesis.rollcall-rejected
      - genesis.rollcall-working
      - sentries.rollcall-rejected
      - sentries.rollcall-working
      - start.rollcall-rejected
      - start.rollcall-working
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
    resourceNames:
      - validator-0-pull
      - validator-1-pull
      - validator-2-pull
      - validator-3-pull
      - validator-4-pull
      - validator-5-pull
      - sentry-0-pull
      - sentry-1-pull
      - rpc-0-pull
  - {apiGroups: [""], resources: [pods], verbs: [create]}
  - {apiGroups: [""], resources: [configmaps, persistentvolumeclaims, serviceaccounts], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-network-my-chain
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rollcall-network-my-chain}
subjects:
  - {kind: ServiceAccount, name: rollcall}
  - {kind: ServiceAccount, name: rollcall-reconcile}
  - {kind: ServiceAccount, name: rollcall-watch}
  - {kind: ServiceAccount, name: rollcall-restore}
