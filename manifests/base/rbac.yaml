# The permissions of Rollcall's steps; see docs/reference/rbac.md. The rules with resourceNames and the patch of
# every StatefulSet serve networks without a Role of their own. The chart and the component network-roles omit them.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rollcall
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall
rules:
  # The network's state and lock.
  - apiGroups: [rollcall.dev]
    resources: [validatornetworks]
    verbs: [get, list, watch, patch]
  - apiGroups: [rollcall.dev]
    resources: [validatornetworks/status]
    verbs: [patch]
  - apiGroups: [rollcall.dev]
    resources: [deploymentlocks]
    verbs: [get, list, watch, create, update, patch]
  # The validators' pods.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  # Key Secrets with the default names. For other names, run kubectl rollcall rbac --apply.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - validator-0-keys
      - validator-1-keys
      - validator-2-keys
      - validator-3-keys
      - validator-4-keys
      - validator-5-keys
      - validator-6-keys
      - validator-7-keys
      - validator-8-keys
      - validator-9-keys
      - validator-10-keys
      - validator-11-keys
      - validator-12-keys
      - validator-13-keys
      - validator-14-keys
      - validator-15-keys
      - validator-16-keys
  # To check whether the run that holds the lock still exists.
  - apiGroups: [argoproj.io]
    resources: [workflows]
    verbs: [get]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get]
  # To record events for kubectl describe, and to read why a pod's volumes fail to mount.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch, list]
  # Argo's executor reports its results in WorkflowTaskResults.
  - apiGroups: [argoproj.io]
    resources: [workflowtaskresults]
    verbs: [create, patch]
  # To restart validators, by their default pod names.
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
      - validator-6
      - validator-7
      - validator-8
      - validator-9
      - validator-10
      - validator-11
      - validator-12
      - validator-13
      - validator-14
      - validator-15
  # New rules go last: users' JSON patches address the rules by index.
  # A rollback restores the pod template of an earlier revision.
  - apiGroups: [apps]
    resources: [controllerrevisions]
    verbs: [get]
  # A node's log states which key it loaded, and whether it halted for an upgrade.
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  # Separate operator keys (spec.keys.operatorSecret), which are read only to sign a transaction.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - validator-0-operator
      - validator-1-operator
      - validator-2-operator
      - validator-3-operator
      - validator-4-operator
      - validator-5-operator
      - validator-6-operator
      - validator-7-operator
      - validator-8-operator
      - validator-9-operator
      - validator-10-operator
      - validator-11-operator
      - validator-12-operator
      - validator-13-operator
      - validator-14-operator
      - validator-15-operator
      - validator-16-operator
  # A resync passes its request to rollcall-node in the nodes' settings.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [patch]
    resourceNames: [chain-settings]
  # A pod is restarted only if the ConfigMaps that it needs exist.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
    resourceNames: [chain-settings, chain-genesis]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall
subjects:
  - kind: ServiceAccount
    name: rollcall
---
# For the pods that test an upgrade's image. They run third-party code, so they may only report results to
# Argo.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rollcall-try
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-try
rules:
  - apiGroups: [argoproj.io]
    resources: [workflowtaskresults]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-try
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-try
subjects:
  - kind: ServiceAccount
    name: rollcall-try
