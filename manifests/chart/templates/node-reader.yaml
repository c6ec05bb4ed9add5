{{- if .Values.nodeReader.enabled }}
{{- /* Both objects are cluster-scoped, so each release needs its own names. */}}
{{- $name := printf "rollcall-node-reader-%s" .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $name }}
  labels: {app.kubernetes.io/name: rollcall, app.kubernetes.io/part-of: rollcall}
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $name }}
  labels: {app.kubernetes.io/name: rollcall, app.kubernetes.io/part-of: rollcall}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ quote $name }}
subjects:
{{- range list "rollcall" "rollcall-reconcile" "rollcall-watch" "rollcall-member" }}
  - {kind: ServiceAccount, name: {{ . }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
{{- end }}
