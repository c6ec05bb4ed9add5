# Additional permissions for the watcher: leader election, and submitting and following repairs.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rollcall-watch
  labels: {app.kubernetes.io/name: rollcall}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-watch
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
    verbs: [get, list, watch, create, patch, delete]
  # It closes them as soon as an object changes that a node needs.
  - apiGroups: [""]
    resources: [configmaps, persistentvolumeclaims, services]
    verbs: [list, watch]
  # RBAC cannot restrict create requests by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, update]
    resourceNames: [rollcall-watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-watch
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-watch
subjects:
  - kind: ServiceAccount
    name: rollcall-watch
---
# The base permissions that every step has.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-watch-base
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall
subjects:
  - kind: ServiceAccount
    name: rollcall-watch
