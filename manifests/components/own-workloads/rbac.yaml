apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-own-workloads
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall-own-workloads
  labels: {app.kubernetes.io/name: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall-own-workloads
subjects:
  - kind: ServiceAccount
    name: rollcall
