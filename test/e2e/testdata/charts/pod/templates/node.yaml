apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-node
  {{- include "node.metadata" . | nindent 2 }}
spec:
  {{- include "node.spec" . | nindent 2 }}
        {{- if .Values.keys }}
        - {name: keys, mountPath: /node/config/node_key.json, subPath: node_key.json}
        - {name: keys, mountPath: /node/config/priv_validator_key.json, subPath: {{ .Values.entry }}}
        {{- end }}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: {{ .Release.Name }}-data}}
    - {name: chain, configMap: {name: {{ .Values.chain }}}}
    {{- if .Values.keys }}
    - {name: keys, secret: {secretName: {{ .Values.keys }}}}
    {{- end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-data
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "node.claim" . | nindent 2 }}
