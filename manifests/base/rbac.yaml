# The permissions of Rollcall's steps; see docs/reference/rbac.md. They reach no key and change no workload: each
# network has a Role of its own for that, from kubectl rollcall rbac.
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
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  # A pod is not stopped while its claim is being deleted, or while the Services of all its peers are missing.
  - apiGroups: [""]
    resources: [persistentvolumeclaims, services]
    verbs: [get]
  # The guard protects the Services that lead to a validator.
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  # A rollback restores no ConfigMap that another workload uses.
  - apiGroups: [apps]
    resources: [deployments, daemonsets]
    verbs: [list]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [list]
  # A plan warns if its change would block node drains.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list]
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
  # A rollback restores the pod template of an earlier revision.
  - apiGroups: [apps]
    resources: [controllerrevisions]
    verbs: [get]
  # A node's log states which key it loaded, and whether it halted for an upgrade.
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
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
