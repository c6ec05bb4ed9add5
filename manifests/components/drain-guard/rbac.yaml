apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-guard
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, patch]
    resourceNames: [validator]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-guard
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-guard
subjects:
  - kind: ServiceAccount
    name: rollcall-watch
  - kind: ServiceAccount
    name: rollcall-reconcile
