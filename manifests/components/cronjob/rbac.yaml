# Additional permissions for reconcile: submit a repair, follow it, and extend the deadline of its own Job.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rollcall-reconcile
  labels: {app.kubernetes.io/name: rollcall}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-reconcile
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - apiGroups: [argoproj.io]
    resources: [workflowtemplates]
    verbs: [get]
  - apiGroups: [argoproj.io]
    resources: [workflows]
    verbs: [get, list, watch, create]
  # The drain guard closes the validators' budgets, and creates one if they have none.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, create, patch, delete]
  # To find the copies of ConfigMaps that no rollback may use.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [list]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-reconcile
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-reconcile
subjects:
  - kind: ServiceAccount
    name: rollcall-reconcile
---
# The base permissions that every step has.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-reconcile-base
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall
subjects:
  - kind: ServiceAccount
    name: rollcall-reconcile
