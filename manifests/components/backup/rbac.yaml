# backup-state writes a ConfigMap. RBAC cannot restrict create requests by name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-backup
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, update]
    resourceNames: [rollcall-backup]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-backup
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-backup
subjects:
  - kind: ServiceAccount
    name: rollcall
---
# restore-state creates a ValidatorNetwork, Secrets and the genesis, which the base Role does not permit, so it has its own
# service account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rollcall-restore
  labels: {app.kubernetes.io/name: rollcall}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-restore
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [rollcall.dev]
    resources: [validatornetworks]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-restore
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-restore
subjects:
  - kind: ServiceAccount
    name: rollcall-restore
---
# The base permissions that every step has.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-restore-base
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall
subjects:
  - kind: ServiceAccount
    name: rollcall-restore
