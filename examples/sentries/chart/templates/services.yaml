apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/instance: {{ .Release.Name }}}
  ports: [{name: rpc, port: 26657}]
{{- range $role, $ids := .Values.nodeIDs }}
{{- range $i, $_ := $ids }}
---
# CometBFT resolves a peer's name only once, so each node needs an address that outlives its pod.
apiVersion: v1
kind: Service
metadata:
  name: p2p-{{ $role }}-{{ $i }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $role }}-{{ $i }}}
  ports: [{name: p2p, port: 26656}]
{{- end }}
{{- end }}
