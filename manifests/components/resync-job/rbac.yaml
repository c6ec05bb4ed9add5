apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-resync-job
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-resync-job
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-resync-job
# Without Argo, reconcile and the watcher finish an interrupted resync themselves.
subjects:
  - kind: ServiceAccount
    name: rollcall
  - kind: ServiceAccount
    name: rollcall-reconcile
  - kind: ServiceAccount
    name: rollcall-watch
